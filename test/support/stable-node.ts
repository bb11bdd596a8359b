/** For processes that run the sources themselves. `bin/load-program.mjs` sets the same flag, and says why. */
export const STABLE_NODE = { execArgv: ['--no-turbo-fast-api-calls'] };
