import type { Logger } from "../runtime/index.ts";
import { notServing } from "./core/serving.ts";
import type { Progress, SupervisorOptions } from "./core/state.ts";

/** Logs when one instance begins to serve, and each new reason why it does not. */
export class ServiceLog {
  readonly #logger: Logger;
  readonly #options: SupervisorOptions;
  #logged: string;
  #current = { kind: "", sinceMs: 0 };

  constructor(logger: Logger, options: SupervisorOptions) {
    this.#logger = logger;
    this.#options = options;
    // Without a port, an instance usually serves from its start, which has been logged.
    this.#logged = options.port === undefined ? "serving" : "";
  }

  update({ seen, hasServed, ageMs }: Progress): void {
    if (seen === undefined) return;
    const { limits } = this.#options;
    const reason = notServing(seen, this.#options);
    const kind = reason?.kind ?? "serving";
    if (kind !== this.#current.kind) this.#current = { kind, sinceMs: ageMs };
    const isDefect = kind === "path";
    const delayMs = isDefect ? limits.defectMs : hasServed ? 0 : limits.slowStartMs;
    if (kind === this.#logged || ageMs - this.#current.sinceMs < delayMs) return;
    this.#logged = kind;
    if (reason === undefined)
      this.#logger.log("info", "application_serving", "The application serves");
    else
      this.#logger.log(
        "warn",
        "application_not_serving",
        `The application does not serve: ${reason.cause}`,
      );
  }
}
