import type { LeaderAndEpoch } from '../../raft/raft-client.ts';
import type { MetadataDelta } from '../image/metadata-delta.ts';
import type { MetadataImage } from '../image/metadata-image.ts';

/** Where an update came from. */
export interface LoaderManifest {
  /** `log`: batches after the image before. `snapshot`: a whole snapshot that took its place. */
  readonly source: 'log' | 'snapshot';
  readonly batchCount: number;
  /** The size of the batches in the log. */
  readonly sizeInBytes: number;
}

/** Receives each new image and applies it to logs, coordinators, quotas and so on. */
export interface MetadataPublisher {
  /** For log lines. */
  readonly name: string;
  /**
   * `image` is the new metadata, and `delta` the change since the previous image (at first, since the empty image). The
   * call finishes before the next publisher's. An exception stops the process.
   */
  onMetadataUpdate(delta: MetadataDelta, image: MetadataImage, manifest: LoaderManifest): void;
  /** Called when the quorum leader changes. A new leader gets this call after all earlier records were published. */
  onControllerChange?(leaderAndEpoch: LeaderAndEpoch): void;
  /** The node is going down: nothing more will be published. */
  close?(): void;
}
