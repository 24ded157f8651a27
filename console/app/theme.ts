import { readStored, writeStored } from "./web-storage.ts";

const { dataset } = document.documentElement;

export function applyStoredTheme(): void {
  dataset.theme = readStored("localStorage", "theme") ?? "system";
}

/** Switches between the system's colour scheme and its opposite. */
export function toggleTheme(): void {
  const opposite = matchMedia("(prefers-color-scheme: dark)").matches ? "light" : "dark";
  dataset.theme = dataset.theme === opposite ? "system" : opposite;
  writeStored("localStorage", "theme", dataset.theme);
}
