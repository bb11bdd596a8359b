import { copyRecordOf } from '../../broker/metadata/mirrors.ts';
import { ToolError } from '../../common/base/tool-error.ts';
import { mirrorStates } from '../../common/client/admin/configs.ts';
import type { ClusterClient } from '../../common/client/cluster/cluster-client.ts';
import { ifGiven } from './refusals.ts';

/** The mirror of which `topic` is a copy; `undefined` also if the user may not describe the topic's configuration. */
export async function mirrorOf(client: ClusterClient, topic: string): Promise<string | undefined> {
  return (await mirrorsOf(client, [topic])).get(topic);
}

/** {@link mirrorOf} for several topics, by the names of those that are copies. */
export async function mirrorsOf(
  client: ClusterClient,
  topics: readonly string[],
): Promise<Map<string, string>> {
  const mirrors = new Map<string, string>();
  for (const [topic, state] of (await ifGiven(mirrorStates(client, topics))) ?? []) {
    const record = copyRecordOf(state);
    if (record !== undefined) mirrors.set(topic, record.mirror);
  }
  return mirrors;
}

export function copyText(topic: string, mirror: string): string {
  return `Topic ${topic} is a read-only copy of the mirror ${mirror}. Change it at the source, or run 'odradek mirror promote ${mirror}'.`;
}

/** Throws {@link ToolError} for a copy. Brokers refuse a change too, but some responses cannot say why. */
export async function refuseCopy(client: ClusterClient, topic: string): Promise<void> {
  const mirror = await mirrorOf(client, topic);
  if (mirror !== undefined) throw new ToolError(copyText(topic, mirror));
}
