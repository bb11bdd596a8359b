import type { TierConfig } from '../../config/tier-config.ts';
import type { Runtime } from '../../runtime/runtime.ts';
import { DirectoryStore } from '../store/directory-store.ts';
import type { ObjectStore } from '../store/object-store.ts';
import { guardedStore } from '../store/read-only-guard.ts';
import { S3Store } from '../store/s3-store.ts';
import { AivenLayout } from './aiven-layout.ts';
import { LocalTieredLayout } from './local-tiered-layout.ts';
import type { SegmentStore } from './segment-store.ts';

/** A runtime that may bring its own object store, as the simulator's does. */
export interface StoreRuntime extends Runtime {
  /** Opens the store that takes the place of the configured one. */
  readonly objectStore?: (() => ObjectStore) | undefined;
}

/** Opens the configured store, without any I/O. While `isReadOnly` returns true, it refuses writes and deletions. */
export function openSegmentStore(
  runtime: StoreRuntime,
  { store, keyPrefix, layout }: TierConfig,
  { isReadOnly }: { readonly isReadOnly: () => boolean },
): SegmentStore {
  const opened =
    runtime.objectStore?.() ??
    (store.kind === 's3' ? new S3Store(runtime, store) : new DirectoryStore(runtime, store.root));
  const objects = guardedStore(opened, isReadOnly);
  if (layout.kind === 'aiven') return new AivenLayout(objects, keyPrefix, layout.chunkBytes);
  return new LocalTieredLayout(objects, keyPrefix);
}

/** The start of the keys of the backup. No partition has a key that starts so. */
export function backupPrefixOf({ keyPrefix }: TierConfig): string {
  return `${keyPrefix}odradek/`;
}
