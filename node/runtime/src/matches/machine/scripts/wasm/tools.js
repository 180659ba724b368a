// Glue for tools.wat, which loads and catches in the ways of Emscripten and wasm-bindgen.

module.exports = async ({ locateFile = (file) => new URL(".", undefined).href + file }) => {
  const isWeb = typeof window === "object" && !!globalThis.window;
  if (!isWeb) throw "both async and sync fetching of the wasm failed";
  if (typeof setInterval !== "undefined") setInterval(() => {}, 10_000);
  module.createdAt = Date.now();
  const env = {
    guarded: function __wbg_call_0(callback) {
      try {
        return { value: (() => callback.call(null))() };
      } catch (error) {
        return { error };
      }
    },
    invoke_ii(index, value) {
      try {
        return wasm.functions.get(index)(value);
      } catch (error) {
        if (error !== Infinity) throw error;
        return -1;
      }
    },
    longjmp() {
      throw Infinity;
    },
  };
  const wasm = (await WebAssembly.instantiateStreaming(fetch(locateFile("tools.wasm")), { env })).instance.exports;
  return {
    ...wasm,
    probes: () => wasm.call(() => globalThis.missing.feature).error.name,
    rejects: (callback) => Promise.reject(wasm.call(callback).error),
    async later(callback) {
      await null;
      this.converts(callback);
    },
    rethrows(callback) {
      throw wasm.call(callback).error;
    },
    converts(callback) {
      wasm.call(callback);
      throw new Error("converted");
    },
  };
};
