import { expect } from 'vitest';
import { DirectoryLanes } from '../../../../../src/broker/log/disk/directory-lanes.ts';
import type { FileInLane } from '../../../../../src/broker/log/disk/file-in-lane.ts';
import { DEFAULT_QUEUE_BYTES } from '../../../../../src/common/config/keys/log-keys.ts';
import type { DiskFile, Paging } from '../../../../../src/common/runtime/runtime.ts';
import { ManualRuntime } from '../../../../support/runtime/manual-runtime.ts';

export const KIB = 2 ** 10;
export const MIB = 2 ** 20;
export const BACKLOG_BYTES_BESIDE_SYNCS = DEFAULT_QUEUE_BYTES / 4;
const PAGE_BYTES = 4 * KIB;

export interface Transfer {
  readonly path: string;
  readonly position: number;
  readonly length: number;
  readonly isWrite: boolean;
  end(error?: Error): void;
}

/** A page cache whose volume does a transfer only when the test ends it. */
export class ManualPaging implements Paging {
  readonly running: Transfer[] = [];
  /** The number of calls of {@link cachedBytes}. */
  looks = 0;
  private readonly pages = new Map<string, Set<number>>();

  stopReadAhead(): void {}

  cachedBytes({ path }: Pick<DiskFile, 'path'>, position: number, length: number): number {
    this.looks++;
    let page = Math.floor(position / PAGE_BYTES);
    while (page * PAGE_BYTES < position + length && this.pages.get(path)?.has(page)) page++;
    return Math.max(0, Math.min(length, page * PAGE_BYTES - position));
  }

  async load({ path }: DiskFile, position: number, length: number): Promise<void> {
    await this.transfer({ path, position, length, isWrite: false });
    this.cache(path, position, length);
  }

  writeBack({ path }: DiskFile, position: number, length: number): Promise<void> {
    return this.transfer({ path, position, length, isWrite: true });
  }

  /** Puts a range into the cache, as a read does. Returns whether that needed the volume. */
  cache(path: string, position: number, length: number): boolean {
    const pages = this.pages.get(path) ?? new Set();
    this.pages.set(path, pages);
    const { size } = pages;
    for (let page = Math.floor(position / PAGE_BYTES); page * PAGE_BYTES < position + length; page++)
      pages.add(page);
    return pages.size > size;
  }

  /** Ends the transfers one by one, and returns them in the order of their start. */
  async drain(settle: () => Promise<unknown>, limitBytes = DEFAULT_QUEUE_BYTES): Promise<Transfer[]> {
    const { running } = this;
    const done: Transfer[] = [];
    for (await settle(); running.length > 0; await settle()) {
      expect(running.reduce((sum, { length }) => sum + length, 0)).toBeLessThanOrEqual(limitBytes);
      done.push(running.shift()!);
      done.at(-1)!.end();
    }
    return done;
  }

  private transfer(range: Omit<Transfer, 'end'>): Promise<void> {
    return new Promise((resolve, reject) => {
      this.running.push({ ...range, end: error => (error ? reject(error) : resolve()) });
    });
  }
}

/** A log directory on a {@link ManualPaging}. */
export function volume() {
  const runtime = new ManualRuntime();
  const paging = new ManualPaging();
  Object.assign(runtime.disk, { parallelOperations: 16, pagingAt: () => paging });
  runtime.disk.makeDirectorySync('/data');
  const lanes = new DirectoryLanes(runtime, ['/data']);
  const open = (name: string) => lanes.openSync(`/data/${name}.log`, 'write') as FileInLane;
  const oldFile = (name: string, bytes: number): FileInLane => {
    const file = runtime.disk.openSync(`/data/${name}.log`, 'write');
    file.writeSync([Buffer.alloc(bytes)], 0);
    file.closeSync();
    return open(name);
  };
  const drain = (limitBytes?: number) => paging.drain(() => runtime.settle(), limitBytes);
  return { runtime, paging, running: paging.running, lane: lanes.laneOf('/data'), open, oldFile, drain };
}

/** The position and the length of each transfer, in MiB. */
export const rangesOf = (transfers: readonly Transfer[]) =>
  transfers.map(({ position, length }) => [position / MIB, length / MIB]);

export const read = (file: Pick<DiskFile, 'read'>, position: number, length: number) =>
  file.read(Buffer.alloc(length), 0, length, position);
