/**
 * The web console: a single-page application that uses only the public HTTP API of the node that
 * served it. All data is rendered as text nodes; the content security policy forbids HTML sinks.
 */
import { render } from "preact";
import { App } from "./app/app.js";
import { applyStoredTheme } from "./app/theme.js";
import { escapeRenderedText } from "./ui/printable-view.js";
import { ignoreRepeatedActivation } from "./ui/single-activation.js";

escapeRenderedText();
ignoreRepeatedActivation();
applyStoredTheme();
render(<App />, document.getElementById("app")!);
