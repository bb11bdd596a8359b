import type { DescribeClientQuotasRequest } from '../../../common/protocol/messages/48-describe-client-quotas.ts';
import { hashOrder } from '../../coordinator/group/assignor/hash-order.ts';
import { javaHashCode } from '../../coordinator/runtime/coordinator-partition.ts';
import { ClientQuotaFilter, QuotaMatchType } from '../../metadata/image/client-quota-filter.ts';
import type { ClientQuotaImage, ClientQuotasImage } from '../../metadata/image/client-quotas-image.ts';

/*
 * Apache Kafka answers DescribeClientQuotas in the order of its hash tables, and programs rely on that order. Each
 * table is filled from the one before, whose order decides between the keys of one bucket. Apache Kafka's order can
 * still differ after a removal, and between entities that share a bucket in every table.
 */

/** The entries that a request selects. Throws what {@link ClientQuotaFilter} throws. */
export function describedQuotas(request: DescribeClientQuotasRequest, image: ClientQuotasImage) {
  const selected = [...new ClientQuotaFilter(request).select(image)];
  let ordered = hashOrder(hashOrder(selected, hashOf), hashOf, false, tableSize(image.entities.size / 0.75));
  // A filter begins with a copy of the index of one component. Those with a name come first.
  const components = hashOrder(request.components, ({ entityType }) => javaHashCode(entityType));
  const first = components.find(({ matchType }) => matchType !== QuotaMatchType.SPECIFIED) ?? components[0];
  if (first !== undefined && selected.length > 1) {
    const indexed = [...new ClientQuotaFilter({ components: [first], strict: false }).select(image)].length;
    ordered = hashOrder(ordered, hashOf, false, Math.max(16, tableSize(indexed / 0.75)));
    ordered = hashOrder(ordered, hashOf, false, tableSize(Math.floor(indexed / 0.75) + 1));
  }
  return ordered.map(({ entity, quotas }) => ({
    entity: hashOrder(entity, ({ entityType }) => javaHashCode(entityType)),
    values: hashOrder(hashOrder([...quotas.keys()], javaHashCode), javaHashCode, false, 1).map(key => ({
      key,
      value: quotas.get(key)!,
    })),
  }));
}

/** `org.apache.kafka.common.quota.ClientQuotaEntity.hashCode`. */
function hashOf({ entity }: ClientQuotaImage): number {
  return entity.reduce(
    (sum, { entityType, entityName }) =>
      (sum + (javaHashCode(entityType) ^ javaHashCode(entityName ?? ''))) | 0,
    31,
  );
}

function tableSize(least: number): number {
  return 2 ** Math.ceil(Math.log2(Math.max(1, least)));
}
