import { plainKey } from "../values/entities.ts";
import { type CaptionChoice, type CaptionChoices, captionLabels } from "./caption.ts";
import type { Layout } from "./layout.ts";

interface PickerProps {
  /** Empty for the nodes without a label. */
  readonly label: string;
  readonly layout: Layout;
  readonly captions: CaptionChoices;
  onCaption(label: string, choice: CaptionChoice | undefined): void;
}

/** Offers the properties of the drawn nodes that have the label. */
export function CaptionPicker({ label, layout, captions, onCaption }: PickerProps) {
  const choice = captions.get(label);
  const keys = new Set(choice?.startsWith("property:") ? [choice.slice("property:".length)] : []);
  for (const node of layout.nodes.values()) {
    if (captionLabels(node).includes(label))
      for (const key of Object.keys(node.properties)) keys.add(key);
  }
  return (
    <label class="picker">
      <span>{label === "" ? "No label" : label}</span>
      <select
        aria-label={`Caption of ${label === "" ? "nodes without a label" : label}`}
        value={choice ?? ""}
        onChange={({ currentTarget: { value } }) =>
          onCaption(label, value === "" ? undefined : (value as CaptionChoice))
        }
      >
        <option value="">Automatic</option>
        {[...keys].sort().map((key) => (
          <option key={key} value={`property:${key}`}>
            {plainKey(key)}
          </option>
        ))}
        <option value="id">{"<id>"}</option>
        {label !== "" && <option value="label">{"<label>"}</option>}
      </select>
    </label>
  );
}
