import { ConfigType, describeConfigs } from '../../../common/client/admin/configs.ts';
import type { ClusterClient } from '../../../common/client/cluster/cluster-client.ts';
import { fetchFrom } from '../../../common/client/cluster/fetch.ts';
import { KafkaError } from '../../../common/protocol/errors.ts';
import type { MirrorNote } from '../../../common/protocol/mirror-structs.ts';
import { note } from '../shared/notes.ts';

const KEY = 'socket.send.buffer.bytes';
const KAFKA_DEFAULT_BYTES = 102_400;
const TRIALS = 3;
/** A quicker answer comes from the same region, and may be slow only because the source is busy. */
const DISTANT_MS = 20;
/** A partition's copy should not be held below this rate. */
const ENOUGH_BYTES_PER_SECOND = 20e6;

/** Measures the round trip to one broker of a source, and says so if it limits the copy. Rejects with `KafkaError`. */
export async function surveyDistance(client: ClusterClient): Promise<MirrorNote[]> {
  const { clock } = client.runtime;
  const [id, from] = [...(await client.brokers())][0]!;
  let roundTripMs = Number.POSITIVE_INFINITY;
  for (let trial = 0; trial < TRIALS && roundTripMs >= DISTANT_MS; trial++) {
    const begunMs = clock.monotonicMs();
    await fetchFrom(client, 'fetch from the source', from, { positions: [], maxBytes: 0 });
    roundTripMs = Math.min(roundTripMs, clock.monotonicMs() - begunMs);
  }
  if (roundTripMs < DISTANT_MS) return [];
  const described = await describeConfigs(client, ConfigType.broker, [`${id}`], { from, keys: [KEY] }).catch(
    (error: unknown) => {
      if (!(error instanceof KafkaError)) throw error;
    },
  );
  const value = described?.get(`${id}`)?.find(({ name }) => name === KEY)?.value;
  return [distanceNote(roundTripMs, value == null ? undefined : Number(value))];
}

/** `bufferBytes` is `undefined` if the source does not tell it. Linux doubles the size that a program asks for. */
export function distanceNote(roundTripMs: number, bufferBytes: number | undefined): MirrorNote {
  const distance = `a round trip to the source takes ${Math.round(roundTripMs)} ms`;
  const bytes = bufferBytes ?? KAFKA_DEFAULT_BYTES;
  const rate = (2 * bytes * 1_000) / roundTripMs;
  if (bytes <= 0 || rate >= ENOUGH_BYTES_PER_SECOND) return note('info', distance);
  const setting = bufferBytes === undefined ? `the default of ${KEY}` : `${KEY}=${bytes}`;
  return note(
    'info',
    `${distance}. With ${setting}, Apache Kafka then sends at most ${(rate / 1e6).toFixed(1)} MB/s of one partition. ` +
      `For more, set ${KEY}=-1 on its brokers and restart them. Odradek has no such limit`,
  );
}
