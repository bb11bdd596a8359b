/* DescribeCauses identifies a cause by its message. Earlier releases send these messages too, so do not reword them. */

/** The causes by which `odradek why topic` finds a topic's creation or deletion. */
export const TopicCause = {
  created: 'the topic was created',
  createdOnDemand: 'a topic was created on demand: a client asked for it',
  deleted: 'the topic was deleted',
} as const;

/** The causes that `odradek why isr` shows. */
export const IsrCause = {
  expanding: 'expanding an ISR',
  shrinking: 'shrinking an ISR',
  shrunkByController: 'the controller has shrunk an ISR',
} as const;

/** The subject of a {@link LinkCause}. It is not the broker's id alone, so that these causes displace no others. */
export function linkSubject(brokerId: number): string {
  return `link to ${brokerId}`;
}

/** Why a broker does not reach another one. `odradek why isr` shows these too. */
export const LinkCause = {
  wrongNode: 'the address of a broker leads to another node',
  otherCertificate: 'the address of a broker leads to a certificate for another name',
  unresolved: 'the name of a broker cannot be looked up',
} as const;
