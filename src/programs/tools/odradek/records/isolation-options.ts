import { ToolError } from '../../frame/tool-context.ts';

export const ISOLATION_OPTIONS = {
  committed: {
    type: 'boolean',
    default: false,
    describe: 'Leave out the records of open and aborted transactions, which is the default',
  },
  uncommitted: {
    type: 'boolean',
    default: false,
    describe: 'Also read the records of open and aborted transactions',
  },
} as const;

export function readsOnlyCommitted(args: {
  readonly committed: boolean;
  readonly uncommitted: boolean;
}): boolean {
  if (args.committed && args.uncommitted) throw new ToolError('give either --committed or --uncommitted');
  return !args.uncommitted;
}

/** The sentences on `count` offsets that wait for an open transaction. `place` follows the number. */
export function heldBackText(count: number, place = ''): string {
  return (
    `An open transaction holds back ${count} offset${count === 1 ? '' : 's'}${place}. The records can be read when it ` +
    "has ended, or now with --uncommitted. 'odradek why lso TOPIC/PARTITION' names the transaction."
  );
}
