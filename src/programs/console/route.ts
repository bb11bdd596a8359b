import type { IncomingRequest } from '../../common/runtime/runtime.ts';
import type { Login, Session } from './api.ts';
import type { Reader } from './input.ts';
import type { UserSession } from './user-session.ts';

/** A file for the browser to save. */
export interface Download {
  readonly fileName: string;
  readonly contentType: string;
  readonly body: Buffer | AsyncGenerator<string>;
}

/** The operations of the routes that need no session. */
export interface Entrance {
  describeSession(): Session;
  /** Resolves to the address of the provider's login page. */
  beginSignOn(): Promise<string>;
  logIn(login: Login): Promise<Session>;
  logOut(): void;
  showNewLink(): void;
}

export interface Call {
  readonly session: UserSession;
  readonly signal: IncomingRequest['signal'];
}

/** One route. `change` needs a session as `read` does, and is refused under `--read-only`. */
export type Route<Request, Response> = { readonly read: Reader<Request> } & (
  | { readonly access: 'public'; json(entrance: Entrance, request: Request): Promise<Response> }
  | { readonly access: 'read' | 'change'; json(session: UserSession, request: Request): Promise<Response> }
  | { readonly access: 'read'; lines(call: Call, request: Request): AsyncGenerator<Response> }
  | { readonly access: 'read'; download(call: Call, request: Request): Promise<Download> }
);
