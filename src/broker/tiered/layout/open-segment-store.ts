import type { TierConfig } from '../../../common/config/tier/tier-config.ts';
import type { Runtime } from '../../../common/runtime/runtime.ts';
import type { SegmentCatalog } from '../catalog/segment-catalog.ts';
import { DirectoryStore } from '../store/directory-store.ts';
import { MountGuard } from '../store/mount-guard.ts';
import type { ObjectStore } from '../store/object-store.ts';
import { guardedStore, type Permit } from '../store/read-only-guard.ts';
import { S3Store } from '../store/s3-store.ts';
import { checkFolderOf } from '../store/store-check.ts';
import { AivenLayout } from './aiven-layout.ts';
import { LocalTieredLayout } from './local-tiered-layout.ts';
import type { SegmentStore } from './segment-store.ts';
import { isStoreOf } from './store-evidence.ts';

/** A runtime that may bring its own object store, as the simulator's does. */
export interface StoreRuntime extends Runtime {
  /** Opens the store that takes the place of the configured one. */
  readonly objectStore?: (() => ObjectStore) | undefined;
}

export interface SegmentStoreOptions {
  /** While it returns true, the store refuses writes and deletions. */
  readonly isReadOnly: () => boolean;
  /** Is asked before each write and deletion. */
  readonly permit?: Permit;
  /** A broker's catalog and its own directory, with which a directory store is told from an empty mount point. */
  readonly broker?: { readonly catalog: SegmentCatalog; readonly directory: string };
}

/** Opens the configured store, without any request to it. */
export function openSegmentStore(
  runtime: StoreRuntime,
  { store, keyPrefix, layout }: TierConfig,
  { isReadOnly, permit, broker }: SegmentStoreOptions,
): SegmentStore {
  const inLayout = (objects: ObjectStore): SegmentStore =>
    layout.kind === 'aiven'
      ? new AivenLayout(objects, keyPrefix, layout.chunkBytes)
      : new LocalTieredLayout(objects, keyPrefix);
  const openDirectory = (root: string): ObjectStore => {
    const files = new DirectoryStore(runtime, root);
    if (broker === undefined) return files;
    const isOwnStore = () => isStoreOf(broker.catalog, inLayout(files));
    return new MountGuard(files, { disk: runtime.disk, directory: broker.directory, keyPrefix, isOwnStore });
  };
  const opened =
    runtime.objectStore?.() ??
    (store.kind === 's3'
      ? new S3Store(runtime, store, [backupPrefixOf({ keyPrefix }), checkFolderOf(keyPrefix)])
      : openDirectory(store.root));
  return inLayout(guardedStore(opened, isReadOnly, permit));
}

/** The start of the keys of the backup. No partition has a key that starts so. */
export function backupPrefixOf({ keyPrefix }: Pick<TierConfig, 'keyPrefix'>): string {
  return `${keyPrefix}odradek/`;
}
