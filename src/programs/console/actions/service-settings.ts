import { formatHostAndPort } from '../../../common/config/listeners.ts';
import { KafkaError } from '../../../common/protocol/errors.ts';
import {
  javaLines,
  kafkajsProgram,
  type ListenerAccess,
  librdkafkaLines,
} from '../../nodes/security/client-settings.ts';
import type { LoginMechanism } from '../../nodes/security/secured-configuration.ts';
import type { ServiceSettings } from '../api.ts';
import { orRefusal } from '../problem.ts';
import { UserSession } from '../user-session.ts';
import { clusterOf } from '../views/inventory.ts';

const AUTHORITY_FILE = 'ca.pem';
const BROKERS_MAX = 3;

interface ServiceLogin {
  readonly brokers: readonly string[];
  readonly user: string;
  /** `undefined` if the user has kept a password, which the console does not know. */
  readonly password: string | undefined;
  readonly mechanism: LoginMechanism;
}

/** The advertised addresses. The console's own bootstrap address may work only on its machine. */
export async function brokersForClients(session: UserSession): Promise<string[]> {
  const running = (await clusterOf(session)).brokers.filter(({ fenced }) => !fenced);
  return running.slice(0, BROKERS_MAX).map(formatHostAndPort);
}

/** The client settings for the listener that the console uses. A new password is tried there. */
export async function serviceSettings(session: UserSession, login: ServiceLogin): Promise<ServiceSettings> {
  const { brokers, user, password, mechanism } = login;
  const { tls } = session.settings.security;
  const authority = tls?.trustedCertificates;
  const access: ListenerAccess = {
    brokers,
    mechanism,
    login: { user, password: password ?? 'PASSWORD' },
    isPlain: tls === undefined,
    authorityPath: authority && AUTHORITY_FILE,
  };
  return {
    files: [
      { name: 'Java', text: javaLines(access).join('\n') },
      { name: 'librdkafka', text: librdkafkaLines(access).join('\n') },
      { name: 'kafkajs', text: kafkajsProgram(access).join('\n') },
      ...(authority === undefined ? [] : [{ name: AUTHORITY_FILE, text: authority }]),
    ],
    hasPassword: password !== undefined,
    warnings: [
      ...(await loginWarnings(session, login)),
      ...(tls?.certificateChain === undefined
        ? []
        : ['The console has a client certificate for this listener. The service may need one of its own.']),
    ],
  };
}

async function loginWarnings(
  { settings, schemasFinder }: UserSession,
  { user, password, mechanism }: ServiceLogin,
): Promise<string[]> {
  const advice = `Put the address of a listener with ${mechanism} into the settings.`;
  if (settings.mechanisms.length === 0 && settings.security.sasl === undefined) {
    return [`The listener that the console uses has no logins. ${advice}`];
  }
  if (password === undefined) return [];
  const trial = new UserSession(settings, schemasFinder, { mechanism, user, password });
  const outcome = await orRefusal(trial.checkLogin()).finally(() => trial.close());
  if (!(outcome instanceof KafkaError)) return [];
  return [
    `The new login has failed at the listener that the console uses: ${(trial.refusal ?? outcome).message}. ${advice}`,
  ];
}
