import { bytesText } from '../../../../common/base/text/bytes-text.ts';
import { partitionKey } from '../../../../common/client/cluster/topic-partition.ts';
import { addedBy, movedWithin } from '../../../../common/client/reassignment/move-throttles.ts';
import { sumOf } from '../../../../common/client/reassignment/placement.ts';
import type { BrokerOutlook, Plan } from '../../../../common/client/reassignment/plan.ts';
import { textTable } from '../../frame/text-table.ts';
import type { ToolContext } from '../../frame/tool-context.ts';

/** Prints the partitions that change, and each broker before and after. */
export function printPlan(context: ToolContext, plan: Plan): void {
  const { changes, notes } = plan;
  if (changes.length === 0) {
    printBrokers(context, plan);
    context.print(
      notes.length === 0
        ? 'Replicas and leaders are spread evenly: there is nothing to move.'
        : 'No move would improve that: there is nothing to move.',
    );
    return;
  }
  const rows = changes.map(change => {
    const within = movedWithin(change);
    const place = (id: number, side: 'from' | 'to'): string => {
      const path = within.find(({ broker }) => broker === id)?.[side];
      return path === undefined ? `${id}` : `${id}:${path}`;
    };
    const isOrderOnly =
      addedBy(change).length + within.length === 0 && change.to.length === change.from.length;
    return [
      partitionKey(change.topic, change.partition),
      change.from.map(id => place(id, 'from')).join(', '),
      change.to.map(id => place(id, 'to')).join(', '),
      isOrderOnly ? 'leader only' : bytesText(change.bytes),
    ];
  });
  printTable(context, ['partition', 'replicas', 'will be', 'copied'], rows);
  printBrokers(context, plan);
  context.print(
    `${changes.length} partitions change, ${bytesText(sumOf(changes, ({ bytes }) => bytes))} are copied.`,
  );
}

/** Prints each broker before and after, the directories of those that have several, and the plan's notes. */
export function printBrokers(context: ToolContext, { brokers, notes }: Plan): void {
  const hasTraffic = brokers.some(({ before }) => before.traffic > 0);
  const rows = brokers.map(each => {
    const { id, rack, before, after, refusal } = each;
    const traffic = change(...[before, after].map(load => `${bytesText(load.traffic)}/s`));
    return [
      ...[
        String(id),
        rack ?? '',
        change(before.replicas, after.replicas),
        change(before.leaders, after.leaders),
      ],
      ...sizesOf(each),
      ...(hasTraffic ? [traffic] : []),
      refusal ?? '',
    ];
  });
  const head = ['broker', 'rack', 'replicas', 'leaders', 'size', 'of its disks'];
  printTable(context, [...head, ...(hasTraffic ? ['traffic'] : []), ''], rows);
  const ofDirectories = brokers
    .filter(({ directories }) => directories.length > 1)
    .flatMap(({ id, directories }) =>
      directories.map(each => [
        String(id),
        each.path,
        change(each.before.replicas, each.after.replicas),
        ...sizesOf(each),
      ]),
    );
  if (ofDirectories.length > 0)
    printTable(context, ['broker', 'directory', 'replicas', 'size', 'of its disk'], ofDirectories);
  for (const note of notes) context.print(note);
}

function sizesOf({
  before,
  after,
  capacityBytes,
}: Omit<BrokerOutlook['directories'][number], 'path'>): string[] {
  const sizes = [before.bytes, after.bytes];
  const shares = sizes.map(bytes =>
    capacityBytes === null ? '-' : `${((100 * bytes) / capacityBytes).toFixed(1)} %`,
  );
  return [change(...sizes.map(bytes => bytesText(bytes))), change(...shares)];
}

function change(...values: readonly (number | string)[]): string {
  return [...new Set(values)].join(' -> ');
}

function printTable(context: ToolContext, head: readonly string[], rows: readonly string[][]): void {
  for (const line of [...textTable(head, rows), '']) context.print(line);
}
