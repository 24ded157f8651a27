// Lists the bundled packages in CycloneDX format, because `npm audit` cannot see them.
import { readFileSync } from "node:fs";
import path from "node:path";
import { bundledFolders } from "./licenses.mjs";

/**
 * @param {string} root - of the checkout
 * @param {readonly string[]} sources - bundled files, relative to the root, with `/`
 * @returns {string} the text of bom.cdx.json
 */
export function sbomOf(root, sources) {
  const bundled = bundledFolders(root, sources).map(componentOf);
  const components = [...new Map(bundled.map((one) => [one.purl, one])).values()];
  const metadata = { component: componentOf(root) };
  const bom = { bomFormat: "CycloneDX", specVersion: "1.6", version: 1, metadata, components };
  return `${JSON.stringify(bom, null, 2)}\n`;
}

function componentOf(folder) {
  const manifest = readFileSync(path.join(folder, "package.json"), "utf8");
  const { name, version, license } = JSON.parse(manifest);
  const purl = `pkg:npm/${name.replace("@", "%40")}@${version}`;
  return { type: "library", name, version, purl, licenses: license && [{ expression: license }] };
}
