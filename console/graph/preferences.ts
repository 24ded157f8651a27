import { useState } from "preact/hooks";
import { readStored, readStoredList, writeStored } from "../app/web-storage.ts";
import type { CaptionChoice, CaptionChoices } from "./caption.ts";

const isChoice = (entry: unknown): entry is [string, CaptionChoice] =>
  Array.isArray(entry) && /^(?:id$|label$|property:)/.test(entry[1]);

const readCaptions = () => new Map(readStoredList("captions").filter(isChoice));

/** How graphs are drawn. The browser keeps these choices. */
export function useGraphPreferences() {
  const [captions, setCaptions] = useState<CaptionChoices>(readCaptions);
  const [connects, setConnects] = useState(() => readStored("localStorage", "connect") !== "false");
  return {
    captions,
    /** @param choice - undefined for the automatic caption */
    chooseCaption(label: string, choice: CaptionChoice | undefined): void {
      const next = new Map([...captions, ...readCaptions()]);
      if (choice === undefined) next.delete(label);
      else next.set(label, choice);
      writeStored("localStorage", "captions", JSON.stringify([...next]));
      setCaptions(next);
    },
    /** Whether relationships that the statement did not return are drawn among its nodes. */
    connects,
    setConnects(isOn: boolean): void {
      writeStored("localStorage", "connect", String(isOn));
      setConnects(isOn);
    },
  };
}
