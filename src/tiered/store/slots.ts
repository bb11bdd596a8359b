export { mapLimited } from '../../base/slots.ts';
