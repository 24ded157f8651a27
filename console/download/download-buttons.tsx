import { useState } from "preact/hooks";
import { keptRowCount, type QueryResult } from "../api/result-reader.ts";
import { number } from "../ui/format.ts";
import { Icon } from "../ui/icon.tsx";
import { type FileFormat, FORMATS } from "./formats.ts";

type FormatName = keyof typeof FORMATS;

/** Text is converted in parts of this size, so that a large file does not block input. */
const PART_CHARS = 1_000_000;
/** A browser may read the file only after the user has chosen where to save it. */
const URL_LIFETIME_MS = 60_000;

export function DownloadButtons({ result }: { readonly result: QueryResult }) {
  const [busy, setBusy] = useState<FormatName>();
  const kept = keptRowCount(result);
  const isPartial = kept < result.rowCount || result.problem !== undefined;
  const download = async (name: FormatName) => {
    if (busy !== undefined) return;
    setBusy(name);
    const file = await fileOf(result, FORMATS[name]).finally(() => setBusy(undefined));
    const link = document.createElement("a");
    link.href = URL.createObjectURL(file);
    link.download = `${isPartial ? `result-first-${kept}-rows` : "result"}.${name.toLowerCase()}`;
    link.click();
    setTimeout(() => URL.revokeObjectURL(link.href), URL_LIFETIME_MS);
  };
  return (
    <div class="downloads">
      {(["CSV", "JSON"] as const).map((name) => (
        <button
          key={name}
          type="button"
          class="quiet small"
          aria-label={`Download ${name}`}
          title={`Download ${isPartial ? `the first ${number(kept)} rows` : "all rows"} as ${name}`}
          onClick={() => download(name)}
        >
          {busy === name ? <span class="spinner" /> : <Icon name="download" />}
          {name}
        </button>
      ))}
    </div>
  );
}

async function fileOf(result: QueryResult, format: FileFormat): Promise<Blob> {
  const { columns, rows, unparsedRows } = result;
  const parts: Blob[] = [];
  let text = format.head(columns);
  for (let at = 0; at < keptRowCount(result); at += 1) {
    text += format.row(columns, rows[at] ?? JSON.parse(unparsedRows[at - rows.length]!), at);
    if (text.length < PART_CHARS) continue;
    parts.push(new Blob([text]));
    text = "";
    await new Promise((resolve) => setTimeout(resolve));
  }
  return new Blob([...parts, text, format.tail], { type: format.mediaType });
}
