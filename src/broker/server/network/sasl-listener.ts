import { LimitedLogger } from '../../../common/base/logger.ts';
import type { KafkaConfig } from '../../../common/config/kafka-config.ts';
import type { EndPoint } from '../../../common/config/listeners.ts';
import { type SaslListenerConfig, saslListenerConfigOf } from '../../../common/config/login/sasl-config.ts';
import type { ScramImage } from '../../metadata/image/scram-image.ts';
import type { Runtime } from '../../../common/runtime/runtime.ts';
import { GssapiServer } from '../../../common/security/kerberos/gssapi.ts';
import { OAuthBearerServer } from '../../../common/security/oauth/oauth-bearer.ts';
import type { TokenValidator } from '../../../common/security/oauth/token-claims.ts';
import { createTokenValidator } from '../../../common/security/oauth/token-validator.ts';
import { PlainServer } from '../../../common/security/sasl/plain.ts';
import type { SaslServer } from '../../../common/security/sasl/sasl-mechanism.ts';
import { ScramServer } from '../../../common/security/sasl/scram.ts';
import {
  SALT_SEED_BYTES,
  type ScramMechanism,
  scramMechanism,
  scramText,
} from '../../../common/security/sasl/scram-credential.ts';
import { ScramDecoys } from '../../../common/security/sasl/scram-decoys.ts';
import type { Identity } from '../../access/modules/module-types.ts';
import type { LoginServices } from './login-services.ts';
import { DecoySecret } from './decoy-secret.ts';
import { DelegationTokenCredentials } from './delegation-token-credentials.ts';
import { FailedLogins } from './failed-logins.ts';

/** The time in which at most one failed login of each address is logged. */
const LOG_PERIOD_MS = 10_000;

/**
 * The state that the connections of a SASL listener share: its configuration, which may change while it is open, the
 * credentials of users, and the count of logins.
 */
export class SaslListener {
  readonly listenerName: string;
  readonly runtime: Runtime;
  private readonly services: LoginServices;
  private readonly logger: LimitedLogger;
  private readonly decoySecret: DecoySecret;
  private readonly decoys = new Map<
    ScramMechanism,
    { readonly users: ScramImage; readonly decoys: ScramDecoys }
  >();
  private readonly failedLogins = new FailedLogins();
  private readonly delegationTokens: DelegationTokenCredentials;
  private readFrom: KafkaConfig | undefined;
  private saslConfig: SaslListenerConfig | undefined;
  private failures = 0;
  /** Built from the configuration at startup: these keys do not change while the node runs. */
  private validator: TokenValidator | undefined;

  constructor(listenerName: string, services: LoginServices) {
    const { runtime, logger } = services;
    this.listenerName = listenerName;
    this.runtime = runtime;
    this.services = services;
    this.logger = new LimitedLogger(
      logger.child('authentication'),
      () => runtime.clock.monotonicMs(),
      LOG_PERIOD_MS,
    );
    this.decoySecret = new DecoySecret(services);
    this.delegationTokens = new DelegationTokenCredentials(runtime.clock, services);
    // The keys of tokens are read now, so that the first client need not wait for them.
    if (this.config.tokenChecks !== undefined) this.tokenValidator();
  }

  /** Returns the SASL settings of an endpoint, or `undefined` if its clients do not log in by SASL. */
  static of({ listenerName, securityProtocol }: EndPoint, services: LoginServices): SaslListener | undefined {
    return securityProtocol.startsWith('SASL_') ? new SaslListener(listenerName, services) : undefined;
  }

  get config(): SaslListenerConfig {
    const current = this.services.config;
    if (this.saslConfig === undefined || this.readFrom !== current) {
      this.saslConfig = saslListenerConfigOf(current, this.listenerName);
      this.readFrom = current;
    }
    return this.saslConfig;
  }

  /** Logins that have failed since the listener opened. */
  get failureCount(): number {
    return this.failures;
  }

  /** Stops reading the keys of tokens. */
  close(): void {
    this.validator?.close();
  }

  private tokenValidator(): TokenValidator {
    this.validator ??= createTokenValidator(
      this.runtime,
      this.services.logger.child('authentication'),
      this.config.tokenChecks!,
    );
    return this.validator;
  }

  /** The server's half of one authentication, by one of the enabled mechanisms. */
  createServer(mechanismName: string): SaslServer {
    if (mechanismName === 'OAUTHBEARER') return new OAuthBearerServer(this.tokenValidator());
    if (mechanismName === 'GSSAPI') return new GssapiServer(this.runtime, this.config.kerberos!);
    const mechanism = scramMechanism(mechanismName);
    if (mechanism === undefined) return this.plainServer();
    return new ScramServer(mechanism, {
      credentialOf: user => this.services.metadata().scram.credential(mechanism.type, user),
      tokenOf: (tokenId, salt) => this.delegationTokens.find(tokenId, mechanism, salt),
      nonce: scramText(this.runtime.random.bytes(SALT_SEED_BYTES)),
      decoySecret: this.decoySecret.current(),
      decoys: this.decoysOf(mechanism),
    });
  }

  private plainServer(): PlainServer {
    const { listenerName: listener } = this;
    const module = this.services.modules?.passwordsAt(listener);
    const checkOther =
      module && ((user: string, password: string) => module.check({ user, password, listener }));
    return new PlainServer(this.config.plainPasswords, checkOther);
  }

  /** Asks `principal.module` about a complete login; `undefined` without such a module. Rejects with `SaslError`. */
  identify(user: string, mechanism: string, server: SaslServer): Promise<Required<Identity>> | undefined {
    return this.services.modules?.loginsAt(this.listenerName)?.identify({
      user,
      mechanism: server.isTokenAuthenticated ? 'DELEGATION_TOKEN' : mechanism,
      listener: this.listenerName,
      ...(server.claims && { claims: Object.fromEntries(server.claims) }),
    });
  }

  /**
   * Returns a function that tells whether the user or the token of a complete login has been removed since. A changed
   * password does not count. Returns `undefined` if the users are not kept in the cluster.
   */
  revocationOf(mechanismName: string, { userName, tokenId }: SaslServer): (() => boolean) | undefined {
    if (tokenId !== undefined) return () => this.delegationTokens.hasEnded(tokenId);
    const scram = scramMechanism(mechanismName);
    if (scram !== undefined)
      return () => this.services.metadata().scram.credential(scram.type, userName!) === undefined;
    const isListed = (): boolean => this.config.plainPasswords.has(userName!);
    return mechanismName === 'PLAIN' && isListed() ? () => !isListed() : undefined;
  }

  /** The decoys are made again only when the users have changed. */
  private decoysOf(mechanism: ScramMechanism): ScramDecoys {
    const users = this.services.metadata().scram;
    const last = this.decoys.get(mechanism);
    if (last?.users === users) return last.decoys;
    const known = [...users.credentials.values()].filter(each => each.mechanism === mechanism.type);
    const decoys = new ScramDecoys(mechanism, known);
    this.decoys.set(mechanism, { users, decoys });
    return decoys;
  }

  /** Counts a failed login, and logs it unless one of the same address was logged a moment ago. `user` exists. */
  recordFailure(address: string, mechanism: string, reason: string, user?: string): void {
    this.failures++;
    this.failedLogins.failed(address, this.runtime.clock.monotonicMs());
    this.logger.warn(`authentication ${this.listenerName} ${address}`, 'an authentication has failed', {
      listener: this.listenerName,
      address,
      mechanism,
      ...(user !== undefined && { user }),
      reason,
      failuresOfListener: this.failures,
    });
  }

  /** The address has logged in: its next failure counts as its first one. */
  recordSuccess(address: string): void {
    this.failedLogins.succeeded(address);
  }

  /** The time after which a failed login of an address is answered, in ms. It grows with each failure. */
  failureDelayMs(address: string): number {
    const { failureDelayMs } = this.config;
    return this.failedLogins.delayMs(address, failureDelayMs, this.runtime.clock.monotonicMs());
  }
}
