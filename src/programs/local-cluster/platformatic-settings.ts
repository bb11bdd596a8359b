import type { ClientAccess } from '../nodes/security/client-settings.ts';
import type { PlatformaticSettings } from './cluster.ts';

/** The settings for Platformatic's client. Without `access` they are those of a plaintext connection. */
export function platformaticSettings(
  brokers: readonly string[],
  access?: Required<Pick<ClientAccess, 'authority' | 'login' | 'mechanism'>>,
): PlatformaticSettings {
  // The client has no default for its id.
  const plain = { clientId: 'test', bootstrapBrokers: [...brokers] };
  if (access === undefined) return plain;
  const { authority, login, mechanism } = access;
  return {
    ...plain,
    tls: { ca: [authority] },
    sasl: { mechanism, username: login.user, password: login.password },
  };
}
