/** The uses of a broker's channels to the leaders of partitions. Each is a part of its channel's client id. */
const CHANNEL_PURPOSES = [
  'transaction-verifier',
  'transaction-markers',
  'share-state-persister',
  'dead-letters',
  'end-offsets',
  'group-lag',
  'mirror',
  'schemas',
  'tier-catalog',
  'tier-catalog-reader',
] as const;

export type ChannelPurpose = (typeof CHANNEL_PURPOSES)[number];

const CLIENT_ID = new RegExp(`^broker-\\d+-(${CHANNEL_PURPOSES.join('|')})$`);

/** Whether a client id is that of a broker's channel. Only this id tells the channel's requests from those of a client. */
export function isOfChannel(clientId: string | null, purpose?: ChannelPurpose): boolean {
  const own = clientId === null ? undefined : CLIENT_ID.exec(clientId)?.[1];
  return own !== undefined && own === (purpose ?? own);
}
