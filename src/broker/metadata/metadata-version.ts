/** One level of `metadata.version`, which governs the metadata records and the inter-broker protocol. */
export interface MetadataVersion {
  readonly level: number;
  /** As Kafka prints it: release, then the count of changes in it (`4.4-IV2`). */
  readonly name: string;
  /** Whether its records differ from those of the level before, so that a downgrade past it loses metadata. */
  readonly didMetadataChange: boolean;
}

export const METADATA_VERSIONS: readonly MetadataVersion[] = [
  { level: 7, name: '3.3-IV3', didMetadataChange: true },
  { level: 8, name: '3.4-IV0', didMetadataChange: true },
  { level: 9, name: '3.5-IV0', didMetadataChange: false },
  { level: 10, name: '3.5-IV1', didMetadataChange: false },
  { level: 11, name: '3.5-IV2', didMetadataChange: true },
  { level: 12, name: '3.6-IV0', didMetadataChange: false },
  { level: 13, name: '3.6-IV1', didMetadataChange: true },
  { level: 14, name: '3.6-IV2', didMetadataChange: true },
  { level: 15, name: '3.7-IV0', didMetadataChange: true },
  { level: 16, name: '3.7-IV1', didMetadataChange: false },
  { level: 17, name: '3.7-IV2', didMetadataChange: true },
  { level: 18, name: '3.7-IV3', didMetadataChange: false },
  { level: 19, name: '3.7-IV4', didMetadataChange: false },
  { level: 20, name: '3.8-IV0', didMetadataChange: false },
  { level: 21, name: '3.9-IV0', didMetadataChange: false },
  { level: 22, name: '4.0-IV0', didMetadataChange: false },
  { level: 23, name: '4.0-IV1', didMetadataChange: true },
  { level: 24, name: '4.0-IV2', didMetadataChange: false },
  { level: 25, name: '4.0-IV3', didMetadataChange: false },
  { level: 26, name: '4.1-IV0', didMetadataChange: false },
  { level: 27, name: '4.1-IV1', didMetadataChange: false },
  { level: 28, name: '4.2-IV0', didMetadataChange: false },
  { level: 29, name: '4.2-IV1', didMetadataChange: false },
  { level: 30, name: '4.3-IV0', didMetadataChange: true },
  { level: 31, name: '4.4-IV0', didMetadataChange: false },
  { level: 32, name: '4.4-IV1', didMetadataChange: true },
  { level: 33, name: '4.4-IV2', didMetadataChange: true },
];

/** The first level that Kafka 4 still reads. */
export const METADATA_VERSION_MIN = 7;
/** The newest level, that of Kafka 4.4: what new storage is formatted with. */
export const METADATA_VERSION_LATEST = 33;

/** `undefined` for a level that does not exist. */
export function metadataVersionOf(level: number): MetadataVersion | undefined {
  return METADATA_VERSIONS[level - METADATA_VERSION_MIN];
}

/** Finds a level by its name (`4.1-IV0`) or by a release (`4.1`, which is the newest level in it). */
export function metadataVersionNamed(name: string): MetadataVersion | undefined {
  const release = /^(\d+\.\d+)(\.\d+)*$/.exec(name)?.[1];
  return METADATA_VERSIONS.findLast(
    version => version.name === name || version.name.split('-')[0] === release,
  );
}

/** The capabilities of each `metadata.version` level. */
export const metadataVersionSupports = {
  /** Version 4 of committed offsets, which has the topic id. Apache Kafka 3.3 and 3.4.0 cannot read it. */
  flexibleOffsets: (level: number) => level >= 9,
  scram: (level: number) => level >= 11,
  /** Gone with level 12: until then brokers needed a new leader epoch when an ISR shrank. */
  leaderEpochBumpOnIsrShrink: (level: number) => level < 12,
  transactions: (level: number) => level >= 13,
  delegationTokens: (level: number) => level >= 14,
  controllerRegistration: (level: number) => level >= 15,
  directoryAssignment: (level: number) => level >= 17,
  eligibleLeaderReplicas: (level: number) => level >= 23,
  cordonedLogDirs: (level: number) => level >= 30,
  /** Ranges of addresses as hosts of ACLs. */
  cidrAcls: (level: number) => level >= 32,
} as const;
