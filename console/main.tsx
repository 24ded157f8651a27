/**
 * The web console: a single-page application that uses only the public HTTP API of the node that
 * served it. All data is rendered as text nodes; the content security policy forbids HTML sinks.
 */
import { render } from "preact";
import { App } from "./app/app.tsx";
import { applyStoredTheme } from "./app/theme.ts";
import { escapeRenderedText } from "./ui/printable-view.ts";
import { ignoreRepeatedActivation } from "./ui/single-activation.ts";

escapeRenderedText();
ignoreRepeatedActivation();
applyStoredTheme();
render(<App />, document.getElementById("app")!);
