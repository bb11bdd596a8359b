import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import { SASL_HANDSHAKE } from '../../../common/protocol/messages/17-sasl-handshake.ts';
import { defineNodeHandler } from './handler.ts';

/**
 * SaslHandshake, 0 and 1: names the mechanism of a login. In version 0 its messages follow as frames without a header,
 * in version 1 in SaslAuthenticate. The connection's authenticator answers valid requests; a request that reaches this
 * handler is out of sequence.
 */
export const saslHandshake = defineNodeHandler({
  ...SASL_HANDSHAKE,
  authorize: [],
  handle() {
    throw new KafkaError(Errors.ILLEGAL_SASL_STATE, 'no login is due on this connection');
  },
});
