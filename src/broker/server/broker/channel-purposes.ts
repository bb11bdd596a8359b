/** What a broker opens a `LeaderChannel` for. */
const CHANNEL_PURPOSES = [
  'transaction-verifier',
  'transaction-markers',
  'share-state-persister',
  'dead-letters',
  'end-offsets',
  'group-lag',
  'tier-catalog',
  'tier-catalog-reader',
] as const;

export type ChannelPurpose = (typeof CHANNEL_PURPOSES)[number];

const CLIENT_ID = new RegExp(`^broker-\\d+-(${CHANNEL_PURPOSES.join('|')})$`);

/** Whether a client id is that of a broker's channel. Its Produce, Fetch and ListOffsets differ from a client's in nothing else. */
export function isOfChannel(clientId: string | null): boolean {
  return clientId !== null && CLIENT_ID.test(clientId);
}
