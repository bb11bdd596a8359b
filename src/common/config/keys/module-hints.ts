const PAGE = '(docs/operators/MODULES.md)';

/** The modules that replace Java plug-ins, as clauses for messages. */
export const MODULE_FOR = {
  passwords: `password.module names a module that checks the passwords of PLAIN ${PAGE}`,
  principals: `principal.module names a module that maps logins to principals ${PAGE}`,
  tokens: `principal.module names a module that gets a token's claims, and can refuse it or name its user ${PAGE}`,
  certificates: `principal.module names a module that gets a client's certificate, and can refuse it ${PAGE}`,
  decisions: `authorizer.module names a module that decides requests ${PAGE}`,
} as const;
