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

const failureOf = (url: string, { status, text, body }: HttpResponse): Error =>
  Object.assign(new Error(`${url}: ${status} ${text}`), { status, code: body?.code });

/** The body of a GET request. Any status but 200 throws an error with its `status` and `code`. */
export async function getJson(url: string): Promise<HttpResponse["body"]> {
  const response = await httpRequest(url);
  if (response.status !== 200) throw failureOf(url, response);
  return response.body;
}

/** The replication status of a server, healthy or not. */
export async function healthOf(baseUrl: string): Promise<HttpResponse["body"]> {
  const response = await httpRequest(`${baseUrl}/health`);
  if (response.body?.replication === undefined) throw failureOf(baseUrl, response);
  return response.body.replication;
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
