// Generates the reference pages of the TypeScript SDK and client from their declarations, with TypeDoc.

import path from "node:path";
import { Application, ReflectionKind } from "typedoc";
import { ROOT } from "./contents.mjs";

/** Maps each module name that users import to the file that declares it. */
export const MODULES = {
  rookery: "wasm-sdk/typescript/sdk/rookery.d.ts",
  "rookery/testing": "wasm-sdk/typescript/sdk/testing.ts",
  "@rookery/client": "clients/typescript/src/index.ts",
  "@rookery/client/state": "clients/typescript/src/state.ts",
  "@rookery/client/backend": "clients/typescript/src/backend.ts",
  "@rookery/client/watch": "clients/typescript/src/watch.ts",
  "@rookery/client/react": "clients/typescript/src/react.ts",
  "@rookery/client/state/react": "clients/typescript/src/state/react.ts",
};

/** @param {string} name @returns {string} */
export const apiPage = (name) => `api/${name.replaceAll("/", ".")}.md`;

/** @param {string} pages the site's folder of pages */
export async function writeApi(pages) {
  const options = {
    entryPoints: Object.values(MODULES).map((file) => path.join(ROOT, file)),
    tsconfig: path.join(ROOT, "docs/site/tsconfig.api.json"),
    plugin: ["typedoc-plugin-markdown"],
    out: path.join(pages, "api"),
    name: "TypeScript API",
    readme: "none",
    entryFileName: "index",
    router: "module",
    flattenOutputFiles: true,
    useCodeBlocks: true,
    parametersFormat: "table",
    typeDeclarationFormat: "table",
    interfacePropertiesFormat: "table",
    classPropertiesFormat: "table",
    typeAliasPropertiesFormat: "table",
    sanitizeComments: true,
    hidePageHeader: true,
    hideBreadcrumbs: true,
    disableSources: true,
    excludeExternals: true,
    // The project's own compiler checks the types.
    skipErrorChecking: true,
    logLevel: /** @type {const} */ ("Error"),
  };
  const typedoc = await Application.bootstrapWithPlugins(options);
  const project = await typedoc.convert();
  const names = Object.keys(MODULES);
  if (project?.children?.length !== names.length) throw new Error("TypeDoc has not read every module");
  for (const module of project.children) {
    const file = project.getSymbolIdFromReflection(module)?.fileName ?? "";
    module.name = Object.entries(MODULES).find(([, source]) => file.endsWith(source))?.[0] ?? module.name;
  }
  for (const parameter of project.getReflectionsByKind(ReflectionKind.Parameter)) {
    if (parameter.name === "__namedParameters") parameter.name = "options";
  }
  await typedoc.generateOutputs(project);
}
