import { V8_FLAGS } from '../../src/programs/nodes/tuning.ts';

/** For processes that run the sources themselves. */
export const STABLE_NODE = { execArgv: V8_FLAGS };
