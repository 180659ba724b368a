// A test that imports a file of the SDK by its path gets a second copy of it, after the first has taken the engine. Import this before.

Object.assign(globalThis, { rookeryEngine: { isProxy: (): boolean => false, encode: (text: string) => new TextEncoder().encode(text) } });
