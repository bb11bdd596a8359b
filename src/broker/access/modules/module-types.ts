import type { AclOperation, ResourceType } from '../access.ts';

/* The modules that a user writes for logins and rights. The package exports these types. */

/** A login by PLAIN. Both texts come from a stranger, and neither is empty. */
export interface PasswordLogin {
  readonly user: string;
  readonly password: string;
  /** The name of the listener, in capitals. */
  readonly listener: string;
}

/** The default export of the module that `password.module` names. */
export interface PasswordModule {
  /** Returns whether the password is right. Any other value, an error or a timeout (5 s) closes the connection. */
  check(login: PasswordLogin): boolean | Promise<boolean>;
}

/** A login whose password, token, ticket or certificate has been verified. */
export interface Login {
  /** The name that follows `User:` in the principal if there is no module. */
  readonly user: string;
  /** The SASL mechanism, `SSL` for a client certificate, or `DELEGATION_TOKEN`. */
  readonly mechanism: string;
  /** The name of the listener, in capitals. */
  readonly listener: string;
  /** The claims of the token, for OAUTHBEARER. */
  readonly claims?: Readonly<Record<string, unknown>>;
  /** The client's certificate in DER, for SSL. `X509Certificate` of `node:crypto` reads it. */
  readonly certificate?: Uint8Array;
}

/** The result of {@link PrincipalModule.map}. */
export interface Identity {
  /** `Type:name`. Default: `User:` and the login's user. A delegation token must keep the default. */
  readonly principal?: string;
  /** The names of the client's groups. The ACLs of the principal `Group:<name>` apply to the client. Default: none. */
  readonly groups?: readonly string[];
}

/** The default export of the module that `principal.module` names. */
export interface PrincipalModule {
  /** Returns `null` to refuse the login. A malformed identity, an error or a timeout (5 s) closes the connection. */
  map(login: Login): Identity | null | Promise<Identity | null>;
}

/** One right that a request needs. */
export interface AccessRequest {
  /** `Type:name` */
  readonly principal: string;
  /** The groups that the principal module gave at the login. */
  readonly groups: readonly string[];
  /** The client's IP address. */
  readonly clientAddress: string;
  readonly operation: AclOperation;
  /** `Group` is a consumer, share or streams group, not one of {@link groups}. */
  readonly resourceType: ResourceType;
  /** `kafka-cluster` for the cluster. The client chooses the name, and the resource need not exist. */
  readonly resourceName: string;
  /** The decision without the module. It includes a right on the cluster that covers this resource. */
  readonly allowedByAcls: boolean;
}

/** The default export of the module that `authorizer.module` names. */
export interface AuthorizerModule {
  /**
   * Returns whether the client has the right. Any other value, a promise included, or an error denies it. The node
   * calls it for each resource of each request, so it must answer in microseconds. Super users never reach it.
   */
  authorize(request: AccessRequest): boolean;
}
