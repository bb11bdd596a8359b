/** Options of vitest that save a run up to half a minute of compiling. */
export const QUICK_LOADING = {
  // Runs with the same configuration share the compiled sources.
  fsModuleCache: true,
  // Node loads built files itself.
  server: { deps: { external: [/\/dist\/.*\.js$/] } },
};
