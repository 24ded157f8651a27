import type { ComponentChildren } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { problemOf } from "../api/client.ts";
import type { Problem } from "../api/types.ts";
import { Failure } from "./states.tsx";

export interface Confirmation {
  readonly title: string;
  readonly body: ComponentChildren;
  /** The label of the confirming button. */
  readonly verb: string;
  readonly isDestructive?: boolean;
  /** The dialog stays open, and shows the error, if this rejects. */
  action(form: FormData): Promise<unknown>;
}

/** @returns the dialog to render, and the function that opens it */
export function useConfirm(): readonly [ComponentChildren, (confirmation: Confirmation) => void] {
  const [open, setOpen] = useState<Confirmation>();
  return [open && <Dialog {...open} onClose={() => setOpen(undefined)} />, setOpen];
}

function Dialog({
  title,
  body,
  verb,
  isDestructive,
  action,
  onClose,
}: Confirmation & { onClose(): void }) {
  const dialog = useRef<HTMLDialogElement>(null);
  const [isBusy, setBusy] = useState(false);
  const [problem, setProblem] = useState<Problem>();
  useLayoutEffect(() => dialog.current?.showModal(), []);
  const submit = async (event: Event) => {
    event.preventDefault();
    if (isBusy) return;
    setBusy(true);
    setProblem(undefined);
    try {
      await action(new FormData(event.currentTarget as HTMLFormElement));
      dialog.current?.close();
    } catch (error) {
      setProblem(problemOf(error));
    }
    setBusy(false);
  };
  // A request in flight cannot be withdrawn, so the dialog stays open to show its outcome.
  return (
    <dialog
      ref={dialog}
      aria-label={title}
      onClose={onClose}
      onCancel={(event) => isBusy && event.preventDefault()}
    >
      <form onSubmit={submit}>
        <h2>{title}</h2>
        {body}
        {problem && <Failure problem={problem} isWrite />}
        <footer>
          <button type="button" disabled={isBusy} onClick={() => dialog.current?.close()}>
            Cancel
          </button>
          <button type="submit" class={isDestructive ? "danger" : "primary"} aria-disabled={isBusy}>
            {isBusy && <span class="spinner" />}
            {verb}
          </button>
        </footer>
      </form>
    </dialog>
  );
}
