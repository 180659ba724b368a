// Stubs the engine for a second copy of the SDK. A test that imports an SDK file by its path gets such a copy, after the first copy has
// taken the real engine. Import this file first.

Object.assign(globalThis, { rookeryEngine: { isProxy: (): boolean => false, encode: (text: string) => new TextEncoder().encode(text) } });
