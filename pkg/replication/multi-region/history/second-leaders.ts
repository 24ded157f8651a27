import type { RegionId } from "../../../base/index.ts";
import type { Clock } from "../../../runtime/index.ts";
import type { Contact } from "./gate.ts";

/** A refused leader retries more often than this for as long as it runs. */
const SILENCE_MS = 5_000;

interface Displaced {
  readonly contact: Contact;
  readonly atMs: number;
  readonly isRepeated: boolean;
}

/**
 * A region whose members have forked can have two leaders. The reports of the compatible one keep
 * replacing those of the other, which status must show all the same.
 */
export class SecondLeaders {
  readonly #clock: Clock;
  readonly #displaced = new Map<RegionId, Displaced>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Call when `next` replaces `contact` as the region's latest report. */
  replaced(contact: Contact, next: Contact): void {
    const { region, report, verdict } = contact;
    const isRefused = verdict.conflict !== undefined || report.condition === "forked";
    if (!isRefused || report.session === next.report.session) return;
    // A leader that has stopped is replaced only once.
    const isRepeated = this.#displaced.get(region)?.contact.report.session === report.session;
    this.#displaced.set(region, { contact, atMs: this.#clock.monotonicMs(), isRepeated });
  }

  of(region: RegionId): Contact | undefined {
    const found = this.#displaced.get(region);
    const isRunning = found?.isRepeated && this.#clock.monotonicMs() - found.atMs < SILENCE_MS;
    return isRunning ? found.contact : undefined;
  }
}
