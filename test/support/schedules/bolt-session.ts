import type { Driver, Session, Transaction } from "neo4j-driver";
import {
  CONSTRAINT_VIOLATION,
  DEADLOCK,
  OK,
  type Result,
  rowsResult,
  type Step,
} from "./schedule.ts";

/** Runs one transaction over Bolt, without bookmarks and without the driver's retries. */
export class BoltSession {
  readonly #session: Session;
  #transaction: Transaction | undefined;

  constructor(driver: Driver) {
    this.#session = driver.session();
  }

  async execute(step: Step): Promise<Result> {
    try {
      if (step.kind === "statement") {
        const { records } = await (this.#transaction ?? this.#session).run(step.text);
        return rowsResult(records.map((record) => [...record.values()]));
      }
      if (step.kind === "begin") this.#transaction = await this.#session.beginTransaction();
      else await this.#transaction?.[step.kind]();
      return OK;
    } catch (error) {
      await this.close();
      return failureOf(error as Error & { code: string });
    }
  }

  close(): Promise<void> {
    return this.#session.close();
  }
}

function failureOf({ code, message }: Error & { code: string }): Result {
  const value = String(code).split(".").at(-1) as string;
  if (value === "ConstraintValidationFailed")
    return { status: "error", value: CONSTRAINT_VIOLATION, message };
  if (value === "DeadlockDetected") return { status: "aborted", value: DEADLOCK, message };
  if (value === "LockAcquisitionTimeout") return { status: "timeout", value, message };
  if (value === "NotALeader" || String(code).startsWith("Neo.TransientError."))
    return { status: "aborted", value, message };
  const isUnknown = ["TransactionCommitFailed", "ServiceUnavailable", "SessionExpired"];
  return { status: isUnknown.includes(value) ? "unknown" : "error", value, message };
}
