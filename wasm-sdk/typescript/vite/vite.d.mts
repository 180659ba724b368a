export interface Options {
  /** The URL that `server` of `rookery/game` has after `vite build`. Default: where the page is served, which is Vite's `base`. */
  server?: string;
}

/** The Vite plugin of Rookery. It resolves `rookery`, `rookery/game` and `@rookery/client`, and shows the page in `rookery dev`. */
export default function rookery(options?: Options): { name: string }[];
