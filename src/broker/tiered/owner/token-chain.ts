import { join } from 'node:path';
import type { Logger } from '../../../common/base/logger.ts';
import { isUuid } from '../../../common/base/uuid.ts';
import type { KafkaConfig } from '../../../common/config/kafka-config.ts';
import { CheckpointFile } from '../../log/disk/checkpoint-file.ts';
import { ReplacedFile } from '../../log/disk/replaced-file.ts';
import type { Runtime } from '../../../common/runtime/runtime.ts';
import { hasRunAt } from '../../metadata/incarnation-id.ts';
import { type Mark, markName, parseMark } from './owner-records.ts';
import { Probation, siteMarkOf } from './probation.ts';

/** The file in which a broker notes its tokens. */
export const OWNER_FILE = 'tiered-owner-checkpoint';
export const TOKEN_INTERVAL_MAX_MS = 10_000;
const TOKEN_INTERVAL_MIN_MS = 200;
const STOPPED = 'stopped';
/** A line with the id of another broker, and the number of its highest token. */
const PEER_LINE = /^peer (\d+) (\d+)$/;

/** The time between two tokens of a broker. */
export function tokenIntervalMs(config: KafkaConfig): number {
  const roundMs = config.long('remote.log.manager.task.interval.ms');
  return Math.min(Math.max(roundMs, TOKEN_INTERVAL_MIN_MS), TOKEN_INTERVAL_MAX_MS);
}

export interface TokenChainOptions {
  readonly runtime: Runtime;
  readonly logger: Logger;
  readonly config: () => KafkaConfig;
  /** The metadata directory, which has the file with the broker's tokens. */
  readonly directory: string;
  readonly incarnationId: string;
}

/**
 * The tokens that a broker's disk knows. A token is on the disk before it is in the store, so a crash never leaves the
 * store with a token that the disk lacks. A copy of the disk lacks all later tokens, and is told by that.
 */
export class TokenChain {
  /** The first topic id of the catalog, which all brokers of a cluster share; `undefined` for a new disk. */
  family: string | undefined;
  /** Whether the previous process has said that it writes no more tokens. */
  readonly wasStopped: boolean;
  /** The number of each other broker's highest token when this disk made its last one, by broker id. */
  peers: ReadonlyMap<number, number>;
  readonly probation: Probation;
  /** The highest token that was seen in the store, and then the tokens that may have been sent since. */
  private known: readonly Mark[];
  private readonly incarnationId: string;
  private readonly file: ReplacedFile;

  constructor({ runtime: { disk, clock }, logger, config, directory, incarnationId }: TokenChainOptions) {
    this.incarnationId = incarnationId;
    this.file = new ReplacedFile(disk, join(directory, OWNER_FILE));
    let lines: string[] = [];
    try {
      lines = CheckpointFile.read(disk, this.file.path) ?? [];
    } catch (error) {
      logger.warn(
        'the file with the tokens of the store cannot be read; the broker first watches whether another process uses the store in its name, and then writes the file anew',
        { file: this.file.path, error: (error as Error).message },
      );
    }
    this.family = /^[\w-]+$/.exec(lines[0] ?? '')?.[0];
    this.wasStopped = lines.includes(STOPPED);
    this.known = lines.flatMap(line => parseMark(line) ?? []);
    const peers = lines.map(line => PEER_LINE.exec(line)).filter(match => match !== null);
    this.peers = new Map(peers.map(([, id, number]) => [Number(id), Number(number)]));
    const place = disk.placeOfSync(directory);
    const siteMark = siteMarkOf(disk.siteOfSync(directory), config());
    const holder = this.known.at(-1)?.holder;
    const hasRunHere = holder !== undefined && isUuid(holder) && hasRunAt(place, holder);
    this.probation = new Probation(clock, config, siteMark, lines, hasRunHere);
  }

  /**
   * Judges the highest token of the store. `unknown` means that the disk cannot tell: it is new, or the store has gone
   * back to an earlier state. The token and its successor, which may be on its way, then count as the broker's own.
   */
  accept(top: Mark): 'own' | 'unknown' | 'foreign' {
    const others = this.known.filter(token => markName(token) !== markName(top));
    // This process notes its tokens before it sends them, so only a take-over can have written a higher one.
    if (top.holder === this.incarnationId && this.known.every(({ number }) => number < top.number))
      this.probation.end();
    if (top.holder === this.incarnationId || others.length < this.known.length) {
      this.known = [top, ...others.filter(({ number }) => number >= top.number)];
      return 'own';
    }
    if (this.known.length > 0 && top.number >= this.known[0]!.number) return 'foreign';
    this.known = [top, { ...top, number: top.number + 1 }];
    return 'unknown';
  }

  /** Resolves with the next token when it is on the disk, or with `undefined` if the disk does not take it. */
  async next(): Promise<Mark | undefined> {
    const token = { number: (this.known[0]?.number ?? 0) + 1, holder: this.incarnationId };
    this.known = [...this.known.filter(each => markName(each) !== markName(token)), token];
    return (await this.save()) ? token : undefined;
  }

  /** Resolves with whether the file was written. A full disk must not stop the copies that make room on it. */
  save(): Promise<boolean> {
    return this.file
      .replace(() => ({ content: this.content(), onReplaced: () => {} }))
      .then(
        () => true,
        () => false,
      );
  }

  /** Spares the next process its wait. */
  saveAsStopped(): void {
    try {
      this.file.replaceNow(this.content(STOPPED));
    } catch {
      // The next process waits, as after a crash.
    }
  }

  private content(...more: string[]): Buffer {
    const peers = Array.from(this.peers, ([id, number]) => `peer ${id} ${number}`);
    return CheckpointFile.format([
      this.family!,
      ...this.known.map(markName),
      ...peers,
      ...this.probation.lines,
      ...more,
    ]);
  }
}
