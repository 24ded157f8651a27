const subscribers = new WeakMap<AbortSignal, Set<() => void>>();

/**
 * Calls `callback` when the signal aborts, or at once if it has. A signal gets a single listener,
 * because a connection uses one signal for all its calls.
 * @returns a function that unsubscribes
 */
export function onAbort(signal: AbortSignal, callback: () => void): () => void {
  const callbacks = subscribers.get(signal) ?? listenTo(signal);
  if (signal.aborted) callback();
  else callbacks.add(callback);
  return () => callbacks.delete(callback);
}

function listenTo(signal: AbortSignal): Set<() => void> {
  const callbacks = new Set<() => void>();
  subscribers.set(signal, callbacks);
  const notify = (): void => {
    for (const callback of [...callbacks]) callback();
  };
  signal.addEventListener("abort", notify, { once: true });
  return callbacks;
}
