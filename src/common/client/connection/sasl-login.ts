import { LimitedLogger, type Logger } from '../../base/logger.ts';
import type { KafkaConfig } from '../../config/kafka-config.ts';
import type { HostAndPort } from '../../config/listeners.ts';
import { type SaslCredentials, saslCredentialsOf } from '../../config/login/sasl-config.ts';
import type { Api } from '../../protocol/api.ts';
import { errorName, Errors, KafkaError } from '../../protocol/errors.ts';
import { SASL_HANDSHAKE } from '../../protocol/messages/17-sasl-handshake.ts';
import {
  SASL_AUTHENTICATE,
  type SaslAuthenticateResponse,
} from '../../protocol/messages/36-sasl-authenticate.ts';
import type { Infer, Input, Message } from '../../protocol/schema.ts';
import type { Runtime } from '../../runtime/runtime.ts';
import type { ServiceTickets } from '../../security/kerberos/service-tickets.ts';
import { OAuthBearerClient } from '../../security/oauth/oauth-bearer.ts';
import { tokenSourceOf } from '../../security/oauth/token-source.ts';
import { PlainClient } from '../../security/sasl/plain.ts';
import { type SaslClient, SaslError } from '../../security/sasl/sasl-mechanism.ts';
import { ScramClient } from '../../security/sasl/scram.ts';
import {
  SALT_SEED_BYTES,
  type ScramMechanism,
  ScramPassword,
  scramMechanism,
  scramText,
} from '../../security/sasl/scram-credential.ts';

/** Sends a request on the connection that is logging in, and resolves to the response. */
export type AskOnConnection = <Req extends Message, Res extends Message>(
  api: Api<Req, Res>,
  body: Input<Req>,
) => Promise<Infer<Res>>;

/** At most one failed login per address is logged in this period. */
const LOG_PERIOD_MS = 10_000;

/** The client side of a SASL login, for nodes and for other clients. */
export class SaslLogin {
  /** Whether a refusal ends the client's work. A node tries again: its peer may not know its user yet. */
  readonly isRefusalFinal: boolean = false;
  protected readonly runtime: Runtime;
  private readonly logger: LimitedLogger;
  private readonly credentials: SaslCredentials;
  /** `undefined` unless the mechanism is SCRAM. */
  private readonly scram:
    | { readonly mechanism: ScramMechanism; readonly password: ScramPassword }
    | undefined;

  constructor(runtime: Runtime, logger: Logger, credentials: SaslCredentials) {
    this.runtime = runtime;
    this.logger = new LimitedLogger(
      logger.child('authentication'),
      () => runtime.clock.monotonicMs(),
      LOG_PERIOD_MS,
    );
    this.credentials = credentials;
    const mechanism = scramMechanism(credentials.mechanism);
    this.scram = mechanism && { mechanism, password: new ScramPassword(mechanism, credentials.password) };
  }

  /** This node's login at the given listener of other nodes; `undefined` if the listener does not use SASL. */
  static at(
    runtime: Runtime,
    logger: Logger,
    config: KafkaConfig,
    listenerName: string | undefined,
  ): SaslLogin | undefined {
    const credentials = listenerName === undefined ? undefined : saslCredentialsOf(config, listenerName);
    return credentials === undefined ? undefined : new SaslLogin(runtime, logger, credentials);
  }

  /** The user of a login with a password; `undefined` for tickets and tokens. */
  get user(): string | undefined {
    const { user, isDelegationToken, tokenLogin, kerberosLogin } = this.credentials;
    return isDelegationToken || tokenLogin || kerberosLogin ? undefined : user;
  }

  get mechanism(): string {
    return this.credentials.mechanism;
  }

  /**
   * Logs in on a connection. Resolves to the lifetime of the session in ms; 0 if it has no limit. Rejects with
   * SASL_AUTHENTICATION_FAILED, UNSUPPORTED_SASL_MECHANISM, or the error of `ask`.
   */
  async logIn(to: HostAndPort, ask: AskOnConnection): Promise<number> {
    const { kerberosLogin } = this.credentials;
    const tickets =
      kerberosLogin &&
      (await import('../../security/kerberos/service-tickets.ts')).serviceTicketsOf(
        this.runtime,
        kerberosLogin,
        to.serverName ?? to.host,
      );
    try {
      const lifetimeMs = await this.exchange(ask, tickets);
      tickets?.accepted();
      return lifetimeMs;
    } catch (error) {
      if (!(error instanceof KafkaError || error instanceof SaslError)) throw error;
      // A lost connection is not a failed login, so it is not logged as one.
      if (error instanceof KafkaError && error.code === Errors.NETWORK_EXCEPTION) throw error;
      if (error instanceof KafkaError && error.code === Errors.SASL_AUTHENTICATION_FAILED) tickets?.refused();
      const { mechanism, user } = this.credentials;
      const address = `${to.host}:${to.port}`;
      this.logger.warn(address, 'this node cannot log in at another one', {
        address,
        mechanism,
        user,
        reason: error.message,
      });
      throw error instanceof KafkaError
        ? error
        : Object.assign(new KafkaError(Errors.SASL_AUTHENTICATION_FAILED, error.message), { cause: error });
    }
  }

  private async exchange(ask: AskOnConnection, tickets: ServiceTickets | undefined): Promise<number> {
    const { mechanism } = this.credentials;
    const { errorCode, mechanisms } = await ask(SASL_HANDSHAKE, { mechanism });
    if (errorCode !== Errors.NONE) {
      const reason =
        errorCode === Errors.UNSUPPORTED_SASL_MECHANISM
          ? `${mechanism} is not among its mechanisms: ${mechanisms.join(', ')}`
          : errorName(errorCode);
      throw new KafkaError(errorCode, reason);
    }
    const client = await (tickets?.createClient() ?? this.createClient());
    let authBytes: Buffer | undefined = client.initialResponse();
    for (;;) {
      const answer: SaslAuthenticateResponse = await ask(SASL_AUTHENTICATE, {
        authBytes,
      });
      if (answer.errorCode !== Errors.NONE) {
        throw new KafkaError(answer.errorCode, answer.errorMessage ?? errorName(answer.errorCode));
      }
      authBytes = client.evaluateChallenge(answer.authBytes);
      if (authBytes === undefined) return Number(answer.sessionLifetimeMs);
    }
  }

  protected async createClient(): Promise<SaslClient> {
    const { user, password, isDelegationToken, tokenLogin } = this.credentials;
    if (tokenLogin !== undefined) {
      const token = await tokenSourceOf(this.runtime, tokenLogin).token();
      return new OAuthBearerClient(token, tokenLogin.extensions);
    }
    const { scram } = this;
    if (scram === undefined) return new PlainClient(user, password);
    return new ScramClient(
      scram.mechanism,
      user,
      scram.password,
      scramText(this.runtime.random.bytes(SALT_SEED_BYTES)),
      isDelegationToken,
    );
  }
}
