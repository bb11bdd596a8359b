/* The messages of the causes by which `odradek why topic` finds the producers of bad records. */

export const REFUSED_RECORDS_CAUSE = 'a batch was refused because a record does not fit the schemas';
export const UNCHECKED_RECORDS_CAUSE =
  'a batch could not be checked against the schemas, and must be sent again';
