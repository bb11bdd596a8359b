import { Slots } from '../../../common/base/slots.ts';
import { allowsCompaction } from '../../../common/config/topic/log-config.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import type { FindKeyRequest, SearchedFile } from '../../../common/protocol/messages/30014-find-key.ts';
import { addKeyHits, noKeyHits, type WantedRecords } from '../../../common/record/key-search.ts';
import { isDiskError } from '../disk/log-directory-state.ts';
import type { LogManager } from '../directories/log-manager.ts';
import { SEARCH_TASK, type SearchStep, type SearchStepResult } from './search-task.ts';
import { listTopicFiles, type TopicFile } from './topic-files.ts';

/** A request begins no further read of a log after this time. */
const READ_MS = 2_000;
const KEYS_MAX = 16;
const ORIGINS_MAX = 10_000;
const KEY_MAX_BYTES = 1024 * 1024;

/** Serves FindKey. It reads for one request at a time, so that it occupies one worker at most. */
export class KeyFinder {
  private readonly logs: LogManager;
  private readonly turn = new Slots(1);

  constructor(logs: LogManager) {
    this.logs = logs;
  }

  /** Rejects with INVALID_REQUEST or KAFKA_STORAGE_ERROR. */
  async find({ topic, keys, origins, read, closedPartitions }: FindKeyRequest) {
    if (keys.length > KEYS_MAX || keys.some(({ bytes }) => bytes.length > KEY_MAX_BYTES))
      throw new KafkaError(Errors.INVALID_REQUEST, `it has more than ${KEYS_MAX} keys, or one of over 1 MiB`);
    if (origins.length > ORIGINS_MAX)
      throw new KafkaError(Errors.INVALID_REQUEST, `it has more than ${ORIGINS_MAX} origins of dead letters`);
    const wanted = { keys: keys.map(({ bytes }) => new Uint8Array(bytes)), origins };
    const positions = new Map(read.map(({ id, position }) => [id, position]));
    const { background } = this.logs.environment.runtime.turns;
    await background.each(new Set(closedPartitions), partition => this.close(topic, partition));
    try {
      return await this.turn.run(() => this.search(topic, wanted, positions));
    } catch (error) {
      throw isDiskError(error) ? new KafkaError(Errors.KAFKA_STORAGE_ERROR, error.message) : error;
    }
  }

  private close(topic: string, partition: number): void {
    const log = this.logs.getLog({ topic, partition });
    if (log === undefined || log.isOffline) return;
    if (allowsCompaction(log.config)) this.logs.compactNow(log);
    else if (log.segments.active.writtenBytes > 0 && !log.holds.isStopped('retention')) log.roll();
  }

  private async search(topic: string, wanted: WantedRecords, positions: ReadonlyMap<string, number>) {
    const { logs } = this;
    const { clock } = logs.environment.runtime;
    const listing = await listTopicFiles(logs, topic);
    const untilMs = clock.monotonicMs() + READ_MS;
    const files: SearchedFile[] = [];
    let isComplete = !listing.hasChanged;
    for (const file of listing.files) {
      const { logDir, journalId: id, ...facts } = file;
      const known = positions.get(file.id) ?? 0;
      // The parts of a journal are overwritten in place. They are few and small, and come last.
      const from = id === undefined && Number.isSafeInteger(known) && known > 0 ? known : 0;
      const journal =
        id === undefined ? undefined : { id, otherTokens: logs.journalTokensBeside(logDir, topic) };
      const hits = noKeyHits();
      let position = from;
      while (isComplete && position < file.sizeInBytes) {
        const isLate = journal === undefined && clock.monotonicMs() > untilMs;
        const result = isLate ? undefined : await this.step(file, { wanted, position, journal });
        isComplete = result !== undefined;
        if (result === undefined) break;
        position = result.position;
        addKeyHits(hits, result.hits);
      }
      files.push({ ...facts, from, position, ...hits });
    }
    return { isComplete, files, offlineLogDirs: logs.offlineLogDirCount };
  }

  /** Resolves with `undefined` if the file is gone. */
  private async step({ logDir, name, sizeInBytes }: TopicFile, step: Omit<SearchStep, 'path' | 'end'>) {
    const input: SearchStep = { ...step, path: `${logDir}/${name}`, end: sizeInBytes };
    const result = (await this.logs.environment.runtime.executor.run(SEARCH_TASK, input)) as SearchStepResult;
    if ('hits' in result) return result;
    if (result.code === 'ENOENT') return undefined;
    throw new KafkaError(Errors.KAFKA_STORAGE_ERROR, result.message);
  }
}
