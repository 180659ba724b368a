// Tests synced state in the development builds of real state management libraries: through `watch`, as docs/reference/clients.md shows it,
// and as live rows.

import assert from "node:assert/strict";
import { test } from "node:test";
import { configureStore, createSlice, type PayloadAction } from "@reduxjs/toolkit";
import { effect, ref, shallowRef } from "@vue/reactivity";
import { produce } from "immer";
import { autorun, makeAutoObservable, observable, runInAction } from "mobx";
import { compileModule } from "svelte/compiler";
import { createStore } from "zustand/vanilla";
import { type Car, car, Stage } from "./stage.js";

type Cars = Record<number, Car>;
/** Makes a store that calls `render` when it notices a change. Returns its setter. */
type Store = (render: (cars: Cars) => void) => (cars: Cars) => unknown;

async function svelteStore(rune: string): Promise<Store> {
  const source = `import { flush } from "RUNTIME";
    export default (render) => {
      let cars = ${rune}({});
      $effect.root(() => { $effect(() => { render(cars); }); });
      return (next) => { cars = next; flush(); };
    };`;
  // The compiler refuses an import of the browser's runtime, and in Node `svelte` is that of the server.
  const { code } = compileModule(source, { generate: "client" }).js;
  const linked = code.replace(/RUNTIME|svelte\/internal\/client/g, import.meta.resolve("svelte/internal/client"));
  return (await import(`data:text/javascript,${encodeURIComponent(linked)}`)).default;
}

const vueStore = (cars: { value: Cars }, render: (cars: Cars) => void): ReturnType<Store> => {
  effect(() => render(cars.value));
  return (value) => Object.assign(cars, { value });
};

const STORES: Record<string, Store> = {
  "Redux Toolkit"(render) {
    const slice = createSlice({
      name: "cars",
      initialState: {} as Cars,
      reducers: { set: (_, { payload }: PayloadAction<Cars>) => payload },
    });
    const store = configureStore({ reducer: slice.reducer });
    store.subscribe(() => render(store.getState()));
    return (cars) => store.dispatch(slice.actions.set(cars));
  },
  Immer: (render) => (cars) => render(produce({ cars: {} }, (draft) => Object.assign(draft, { cars })).cars),
  Zustand(render) {
    const store = createStore(() => ({ cars: {} }));
    store.subscribe(({ cars }, before) => cars !== before.cars && render(cars));
    return (cars) => store.setState({ cars });
  },
  MobX(render) {
    const box = observable.box<Cars>({});
    autorun(() => render(box.get()));
    return (cars) => runInAction(() => box.set(cars));
  },
  "Vue's ref": (render) => vueStore(ref({}), render),
  "Vue's shallowRef": (render) => vueStore(shallowRef({}), render),
  "Svelte's $state": await svelteStore("$state"),
  "Svelte's $state.raw": await svelteStore("$state.raw"),
};

/** Changes fields, lists and rows, and calls `check` after each frame. */
async function race(stage: Stage, check: () => void): Promise<void> {
  for (let hp = 1; hp <= 4; hp++) {
    stage.state.cars
      .set(1, car({ hp, hand: Array(hp % 3).fill(hp), fuel: hp }))
      .set(hp + 2, car())
      .delete(hp + 1);
    await stage.tick();
    check();
  }
  assert.deepEqual([stage.opens.length, stage.uncaught], [1, []]);
}

for (const [name, store] of Object.entries(STORES)) {
  for (const what of ["copies", "live rows"]) {
    test(`${name} follows the state by ${what}`, async ({ mock }) => {
      const complaints = [mock.method(console, "error"), mock.method(console, "warn")];
      const stage = new Stage();
      const synced = await stage.world();
      let shown = "";
      const set = store((cars) => {
        shown = JSON.stringify(cars);
      });
      if (what === "copies") synced.watch(({ cars }) => Object.fromEntries(cars), set);
      else synced.subscribe(() => set(Object.fromEntries(synced.state.cars)));
      await race(stage, () => assert.deepEqual([shown, synced.state], [JSON.stringify(Object.fromEntries(stage.state.cars)), stage.state]));
      assert.deepEqual(
        complaints.flatMap(({ mock }) => mock.calls),
        [],
      );
    });
  }
}

test("a row that a handler dispatches to Redux gets its later changes", async () => {
  const stage = new Stage();
  const synced = await stage.world();
  const { actions, reducer } = createSlice({
    name: "rows",
    initialState: [] as Car[],
    reducers: { added: (rows, { payload }: PayloadAction<Car>) => void rows.push(payload) },
  });
  const store = configureStore({ reducer });
  synced.on("cars", { add: (row) => store.dispatch(actions.added(row)) });
  synced.on("cars", { change: (row) => store.dispatch(actions.added(row)) });
  await race(stage, () => assert.deepEqual([synced.state, store.getState().at(-1)], [stage.state, stage.state.cars.get(1)]));
  assert.deepEqual(store.getState()[0], car({ name: "Ana" }));
});

test("a state that MobX has made observable in place stays current", async () => {
  const stage = new Stage();
  const synced = await stage.world();
  makeAutoObservable(synced.state);
  await race(stage, () => assert.deepEqual(synced.state, stage.state));
});

test("watch reports only changes, shares what is unchanged, and can be stopped", async () => {
  const stage = new Stage();
  const synced = await stage.world();
  const calls: [Map<number, Car>, unknown][] = [];
  const stop = synced.watch(
    ({ cars }) => cars,
    (...call) => calls.push(call),
  );
  for (const change of [() => stage.state.round++, () => stage.state.cars.set(2, car()), stop, () => stage.state.cars.clear()]) {
    change();
    await stage.tick();
  }
  assert.deepEqual(
    calls.map(([cars]) => cars.size),
    [1, 2],
  );
  assert.equal(calls[1]?.[1], calls[0]?.[0]);
  assert.equal(calls[1]?.[0].get(1), calls[0]?.[0].get(1));
});
