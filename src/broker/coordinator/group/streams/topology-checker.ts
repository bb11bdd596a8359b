import type { MetadataImage } from '../../../metadata/image/metadata-image.ts';
import type { StreamsGroupTopologyValue } from '../../../../common/protocol/records/group-records.ts';
import { TopicsHash } from '../modern/topics-hash.ts';
import { configureTopology, type ConfiguredTopology, requiredTopics } from './configured-topology.ts';

interface Check {
  readonly image: MetadataImage;
  readonly configured: ConfiguredTopology;
}

/** Checks topologies against the cluster's topics. It caches each result until the topics change. */
export class TopologyChecker {
  private readonly hash = new TopicsHash();
  private readonly last = new WeakMap<StreamsGroupTopologyValue, Check>();

  /** Throws `STREAMS_INVALID_TOPOLOGY`. */
  check(topology: StreamsGroupTopologyValue, image: MetadataImage): ConfiguredTopology {
    const last = this.last.get(topology);
    if (last?.image.topics === image.topics && last.image.cluster === image.cluster) return last.configured;
    const metadataHash = this.hash.of(requiredTopics(topology), image);
    const configured =
      last?.configured.metadataHash === metadataHash
        ? last.configured
        : configureTopology(topology, metadataHash, image.topics);
    this.last.set(topology, { image, configured });
    return configured;
  }
}
