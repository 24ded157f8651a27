import { useState } from "preact/hooks";
import { useSession } from "../app/session.ts";
import { useConfirm } from "../ui/confirm.tsx";
import { useSavedQueries } from "./saved-queries.ts";
import type { Workbench } from "./use-workbench.ts";

const NAME_CHARS_MAX = 100;

export function SaveButton({ workbench: { saved, editor } }: { readonly workbench: Workbench }) {
  const [dialog, confirm] = useConfirm();
  const open = () => {
    const { text } = editor();
    if (text.trim() === "") return editor().focus();
    const initial = saved.queries.find((one) => one.text === text)?.name ?? "";
    confirm({
      title: "Save the query",
      body: <NameField initial={initial} />,
      verb: "Save",
      action: async (form) => saved.save({ name: String(form.get("name")).trim(), text }),
    });
  };
  return (
    <>
      <button type="button" class="quiet" onClick={open}>
        Save
      </button>
      {dialog}
    </>
  );
}

function NameField({ initial }: { readonly initial: string }) {
  // Another tab may save a query while the dialog is open.
  const { queries } = useSavedQueries(useSession().identity.name);
  const [name, setName] = useState(initial);
  return (
    <>
      <label>
        Name
        <input
          name="name"
          required
          pattern=".*\S.*"
          maxLength={NAME_CHARS_MAX}
          autocomplete="off"
          value={name}
          onInput={(event) => setName(event.currentTarget.value)}
        />
      </label>
      <p class="muted" role="status">
        {queries.some((one) => one.name === name.trim())
          ? "This replaces the saved query of that name."
          : "Only the text is saved, in this browser."}
      </p>
    </>
  );
}
