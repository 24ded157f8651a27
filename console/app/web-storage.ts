type Area = "localStorage" | "sessionStorage";

/** Browsers throw if storage is blocked or full. The console then works without it. */
export function readStored(area: Area, key: string): string | undefined {
  try {
    return window[area].getItem(`nornic.${key}`) ?? undefined;
  } catch {
    return undefined;
  }
}

/** @param value - undefined removes the key */
export function writeStored(area: Area, key: string, value: string | undefined): void {
  try {
    if (value === undefined) window[area].removeItem(`nornic.${key}`);
    else window[area].setItem(`nornic.${key}`, value);
  } catch {
    // See `readStored`.
  }
}
