// Declares the types of imported data files, by file extension.

declare module "*?raw" {
  const text: string;
  // `export default` would clash with the same declaration in `vite/client`.
  export = text;
}

// JSON of Tiled, LDtk, GeoJSON and glTF. A declaration for `type: "json"` would hide the exact types of `.json` files.
declare module "*.tmj";
declare module "*.tsj";
declare module "*.ldtk";
declare module "*.ldtkl";
declare module "*.geojson";
declare module "*.gltf";
