/** Kafka's codes for the config resource types. */
export const ConfigResourceType = {
  UNKNOWN: 0,
  TOPIC: 2,
  BROKER: 4,
  BROKER_LOGGER: 8,
  CLIENT_METRICS: 16,
  GROUP: 32,
  /** Odradek's own type, which no request can name. */
  MIRROR: 120,
} as const;

export interface ConfigResource {
  /** One of {@link ConfigResourceType}, or another number in a record of a newer version. */
  readonly type: number;
  /** For a broker, its id in decimal; empty for the cluster-wide default. */
  readonly name: string;
}

/** One string for a resource, as a key of maps. */
export function configResourceKey(type: number, name: string): string {
  return `${type}:${name}`;
}
