import { checkSource, describeMirror } from '../../../../common/client/admin/mirrors.ts';
import type { ClusterClient } from '../../../../common/client/cluster/cluster-client.ts';
import { KafkaError } from '../../../../common/protocol/errors.ts';
import type { MirrorNote } from '../../../../common/protocol/mirror-structs.ts';

export const NEVER_COPIED =
  'users and their passwords, super.users and other broker configs, quotas, delegation tokens, transactional ids and share groups';

const ofMirror = (level: string, text: string): MirrorNote => ({ level, topic: '', group: '', text });

/**
 * Names all that a promotion of `topics`, or of the whole mirror, leaves out or changes. Call it before the promotion. For
 * a forced one it does not ask the source, and has only the last findings of the mirror. Rejects with `KafkaError`.
 */
export async function leftBehind(
  client: ClusterClient,
  name: string,
  { topics, isForced }: { readonly topics?: readonly string[] | undefined; readonly isForced: boolean },
): Promise<MirrorNote[]> {
  const mirror = await describeMirror(client, name);
  const unknown = (cause: string): MirrorNote[] => [
    ofMirror(
      'warning',
      `the list of what is not copied may be incomplete: ${cause}. When the source is reachable, run 'odradek mirror check ${name}' with the mirror's options`,
    ),
  ];
  const surveyed = isForced
    ? unknown('the source was not contacted')
    : await checkSource(client, name, mirror.selection).then(
        ({ sourceClusterId, notes }) =>
          sourceClusterId === '' ? unknown('the source does not answer') : notes,
        error => {
          if (error instanceof KafkaError) return unknown(error.message);
          throw error;
        },
      );
  // A planned promotion ends the mirror's other findings, or is refused for them.
  const copied = new Set(mirror.topics.map(each => each.name));
  const known = mirror.notes.filter(({ topic }) => isForced || (topic !== '' && !copied.has(topic)));
  const notes = [...surveyed, ...known]
    .filter(({ topic }) => !copied.has(topic) || (topics?.includes(topic) ?? true))
    .map(each => (each.level === 'problem' ? { ...each, level: 'warning' } : each));
  const distinct = new Map(notes.map(each => [JSON.stringify([each.topic, each.group, each.text]), each]));
  return [...distinct.values(), ofMirror('info', `never copied: ${NEVER_COPIED}`)];
}
