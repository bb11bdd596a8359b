import { V8_FLAGS } from '../../../src/common/runtime/node/platform/tuning.ts';

/** For processes that run the sources themselves. */
export const STABLE_NODE = { execArgv: V8_FLAGS };
