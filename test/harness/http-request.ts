export interface HttpResponse {
  readonly status: number;
  readonly headers: Headers;
  readonly text: string;
  /** The parsed body, or undefined if the response is not JSON. */
  // biome-ignore lint/suspicious/noExplicitAny: tests inspect responses field by field
  readonly body: any;
}

/** Sends one HTTP request. A body that is not a string is sent as JSON. */
export async function httpRequest(
  url: string,
  method = "GET",
  body?: unknown,
  headers: Readonly<Record<string, string>> = {},
): Promise<HttpResponse> {
  const response = await fetch(url, {
    method,
    redirect: "manual",
    headers: { ...(body === undefined ? {} : { "content-type": "application/json" }), ...headers },
    ...(body === undefined ? {} : { body: typeof body === "string" ? body : JSON.stringify(body) }),
  });
  const text = await response.text();
  const isJson = /[/+]json/.test(response.headers.get("content-type") ?? "") && text !== "";
  return {
    status: response.status,
    headers: response.headers,
    text,
    body: isJson ? JSON.parse(text) : undefined,
  };
}

/** Reads a change stream, as server-sent events or JSON lines, until `onChange` returns true. */
export async function readChanges<T>(
  url: string,
  headers: Readonly<Record<string, string>>,
  onChange: (change: T) => boolean,
): Promise<void> {
  const stop = new AbortController();
  const response = await fetch(url, { headers, signal: stop.signal });
  if (!response.ok || response.body === null)
    throw new Error(`the change stream returned status ${response.status}`);
  const decoder = new TextDecoder();
  let rest = "";
  try {
    for await (const bytes of response.body) {
      const lines = (rest + decoder.decode(bytes, { stream: true })).split("\n");
      rest = lines.pop() as string;
      for (const line of lines) {
        const json = line.startsWith("data: ") ? line.slice("data: ".length) : line;
        if (json.startsWith("{") && onChange(JSON.parse(json) as T)) return;
      }
    }
  } finally {
    stop.abort();
  }
}
