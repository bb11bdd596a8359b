import { ToolError } from '../../frame/tool-context.ts';
import type { MoveLimits } from '../../../../common/client/reassignment/reassignment-executor.ts';

export const MOVE_OPTIONS = {
  throttle: {
    type: 'number',
    default: 50_000_000,
    describe: 'The replication throttle of each broker, in bytes a second; 0 for no limit',
  },
  concurrency: {
    type: 'number',
    default: 20,
    describe: 'Partitions that move at a time',
  },
} as const;

export const CROWDING_OPTION = {
  'accept-crowding': {
    type: 'boolean',
    default: false,
    describe:
      'Let replicas share a zone or a host if the better brokers are down, cordoned, full or unhealthy',
  },
} as const;

/** Throws {@link ToolError}. */
export function checkLimits({ throttle, concurrency }: MoveLimits): true {
  if (!Number.isSafeInteger(throttle) || throttle < 0) {
    throw new ToolError('--throttle: it must be a whole number of bytes a second, or 0 for no limit');
  }
  if (!Number.isSafeInteger(concurrency) || concurrency < 1) {
    throw new ToolError('--concurrency: it must be a whole number from 1 on');
  }
  return true;
}
