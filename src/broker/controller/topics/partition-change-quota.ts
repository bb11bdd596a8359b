/**
 * Charges a client for partitions that are about to be created or deleted. Throws THROTTLING_QUOTA_EXCEEDED if the
 * client has to wait; the current topic is then refused.
 */
export type PartitionChangeQuota = (partitions: number) => void;

export const NO_PARTITION_CHANGE_QUOTA: PartitionChangeQuota = () => {};
