/** Ends every message about a defect of Odradek. It says where to report the defect, and with what. */
export const PLEASE_REPORT =
  "please report it in the issue tracker of Odradek's repository, with the archive that 'odradek support-bundle' writes";
