export const VOTERS = [1, 2, 3];
/** A broker that is no controller. In {@link FOUR_NODES} it has no replicas of the clients' topics until a reassignment. */
export const SPARE_BROKER = 4;

/** The nodes of a testbed, and the places of the clients' partitions. */
export interface Layout {
  readonly nodes: readonly number[];
  readonly zoneOf?: (id: number) => string;
  /** The replicas of each partition. Each voter leads one. */
  readonly assignments: readonly (readonly number[])[];
  /** For each partition, the broker that takes its leader's place in a reassignment. */
  readonly receivers: readonly number[];
}

export const FOUR_NODES: Layout = {
  nodes: [...VOTERS, SPARE_BROKER],
  assignments: [
    [1, 2, 3],
    [2, 3, 1],
    [3, 1, 2],
  ],
  receivers: [SPARE_BROKER, SPARE_BROKER, SPARE_BROKER],
};

/** Each zone has a voter and a further broker, and one replica of every partition. */
export const THREE_ZONES = {
  nodes: [...VOTERS, 4, 5, 6],
  zoneOf: (id: number) => `zone-${((id - 1) % 3) + 1}`,
  assignments: [
    [1, 5, 6],
    [2, 6, 4],
    [3, 4, 5],
  ],
  receivers: [4, 5, 6],
} satisfies Layout;
