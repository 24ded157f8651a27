const PATHS = {
  play: "M5 3.2v9.6L12.6 8z",
  stop: "M4 4h8v8H4z",
  download: "M8 2.5v7.5M4.8 7L8 10.2 11.2 7M3 13h10",
  plus: "M8 3.5v9M3.5 8h9",
  minus: "M3.5 8h9",
  fit: "M2.5 6V2.5H6M10 2.5h3.5V6M13.5 10v3.5H10M6 13.5H2.5V10",
  close: "M4 4l8 8M12 4l-8 8",
  check: "M3 8.5l3.2 3L13 4.5",
  left: "M10 3.5L5.5 8l4.5 4.5",
  right: "M6 3.5L10.5 8 6 12.5",
  warning: "M8 2.2l6.2 11H1.8zM8 6.5v3M8 11.4v.1",
  lock: "M3.5 7.5h9v6h-9zM5.5 7.5V5a2.5 2.5 0 015 0v2.5",
  clock: "M8 2a6 6 0 100 12A6 6 0 008 2zM8 5v3.2l2 1.3",
  pulse: "M1.5 8.5h3L6.3 3l3.4 10 1.8-4.5h3",
  theme: "M8 2a6 6 0 100 12A6 6 0 008 2zM8 2v12M8 5h5M8 8h6M8 11h5",
  refresh: "M13 8a5 5 0 11-1.6-3.7M12 1.8v3H9",
  graph:
    "M8 1.8a1.7 1.7 0 100 3.4 1.7 1.7 0 000-3.4zM3.3 10.3a1.7 1.7 0 100 3.4 1.7 1.7 0 000-3.4zM12.7 10.3a1.7 1.7 0 100 3.4 1.7 1.7 0 000-3.4zM7.1 5.1l-2.9 5.3M8.9 5.1l2.9 5.3M5 12h6",
} as const;

export type IconName = keyof typeof PATHS;

export function Icon({ name }: { readonly name: IconName }) {
  return (
    <svg class="icon" viewBox="0 0 16 16" aria-hidden="true">
      <path d={PATHS[name]} />
    </svg>
  );
}

interface IconButtonProps {
  readonly icon: IconName;
  readonly label: string;
  readonly isDisabled?: boolean;
  onClick(): void;
}

/** Stays focusable while it is disabled, so that paging to the last page does not drop the focus. */
export function IconButton({ icon, label, isDisabled = false, onClick }: IconButtonProps) {
  return (
    <button
      type="button"
      class="quiet square"
      aria-label={label}
      title={label}
      aria-disabled={isDisabled}
      onClick={() => isDisabled || onClick()}
    >
      <Icon name={icon} />
    </button>
  );
}
