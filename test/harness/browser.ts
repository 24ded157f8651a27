import { type Browser, type BrowserContextOptions, chromium, type Page } from "playwright-core";
import { CHROMIUM } from "./prerequisites.ts";

/** Detects hangs only. */
const TIMEOUT_MS = 90_000;

/** Debian's Chromium, unable to reach anything but loopback. */
export class ConsoleBrowser {
  /** Uncaught errors, policy violations, native dialogs and requests to another origin. */
  readonly incidents: string[] = [];
  readonly #browser: Browser;

  private constructor(browser: Browser) {
    this.#browser = browser;
  }

  static async launch(): Promise<ConsoleBrowser> {
    const args = [
      "--disable-background-networking",
      // Without a GPU, Chromium would emulate one.
      "--disable-gpu",
      "--no-proxy-server",
      "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
    ];
    return new ConsoleBrowser(await chromium.launch({ executablePath: CHROMIUM, args }));
  }

  /** Opens a page with its own storage. */
  async open(url: string, options: BrowserContextOptions = {}): Promise<Page> {
    const page = await this.#browser.newPage(options);
    page.setDefaultTimeout(TIMEOUT_MS);
    page.on("pageerror", (error) => this.incidents.push(error.stack ?? error.message));
    page.on("dialog", (dialog) => {
      this.incidents.push(`dialog: ${dialog.message()}`);
      void dialog.dismiss();
    });
    page.on("console", (message) => {
      if (/Content Security Policy|Trusted ?(Type|HTML)/i.test(message.text()))
        this.incidents.push(message.text());
    });
    page.on("request", (request) => {
      const isOwn = new URL(request.url()).origin === new URL(page.url()).origin;
      if (!isOwn && !request.isNavigationRequest())
        this.incidents.push(`request: ${request.url()}`);
    });
    await page.goto(url);
    return page;
  }

  async closePages(): Promise<void> {
    await Promise.all(this.#browser.contexts().map((context) => context.close()));
  }

  close(): Promise<void> {
    return this.#browser.close();
  }
}

export const button = (page: Pick<Page, "getByRole">, name: string) =>
  page.getByRole("button", { name, exact: true });

export const region = (page: Page, name: string) => page.getByRole("region", { name, exact: true });

/** Waits until the text is visible. */
export const sees = (within: Pick<Page, "getByText">, text: string | RegExp): Promise<void> =>
  within.getByText(text).filter({ visible: true }).first().waitFor();

export async function signIn(page: Page, user: string, secret: string): Promise<void> {
  await page.getByLabel("User name", { exact: true }).fill(user);
  await page.getByLabel("Password or token").fill(secret);
  await page.keyboard.press("Enter");
}

/** Replaces the statement in the editor. */
export async function typeStatement(page: Page, statement: string): Promise<void> {
  await page.getByLabel("Cypher statement").focus();
  await page.keyboard.press("Control+A");
  await page.keyboard.insertText(statement);
}

export async function runStatement(page: Page, statement: string): Promise<void> {
  await typeStatement(page, statement);
  await page.keyboard.press("Control+Enter");
}
