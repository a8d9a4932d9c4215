/** MySQL protocol constants. See https://dev.mysql.com/doc/dev/mysql-server/latest/PAGE_PROTOCOL.html. */

/** Clients choose their queries based on this version and on whether it mentions MariaDB. */
export const VERSION = "8.4.2-walraft";
/** The same version, as comments such as `/*!80402` specify it. */
export const VERSION_NUMBER = 80_402;

export const Capability = {
  /** UPDATE reports the number of matched rows instead of changed rows. */
  foundRows: 0x2,
  connectWithDatabase: 0x8,
  protocol41: 0x200,
  tls: 0x800,
  secureConnection: 0x8000,
  multiStatements: 0x1_0000,
  /** The client accepts multiple results for one statement. */
  multiResults: 0x2_0000,
  pluginAuth: 0x8_0000,
  countedToken: 0x20_0000,
} as const;

/**
 * The capabilities that the server advertises. They exclude compression, file uploads, result sets without
 * EOF packets, and other flags that change the packet format. The lowest bit must be set, or clients assume
 * MariaDB.
 */
export const CAPABILITIES = 0x3f_a60f;

export const Status = {
  inTransaction: 1,
  autocommit: 2,
  moreResults: 8,
} as const;

export const Command = {
  quit: 0x01,
  useDatabase: 0x02,
  query: 0x03,
  fieldList: 0x04,
  refresh: 0x07,
  statistics: 0x09,
  ping: 0x0e,
  changeUser: 0x11,
  prepare: 0x16,
  execute: 0x17,
  sendLongData: 0x18,
  closeStatement: 0x19,
  resetStatement: 0x1a,
  setOption: 0x1b,
  resetConnection: 0x1f,
} as const;

export const ColumnType = {
  tiny: 1,
  short: 2,
  long: 3,
  float: 4,
  double: 5,
  null: 6,
  timestamp: 7,
  longLong: 8,
  middle: 9,
  date: 10,
  time: 11,
  dateTime: 12,
  year: 13,
  bit: 16,
  json: 245,
  decimal: 246,
  blob: 252,
  text: 253,
  fixedText: 254,
} as const;

/** Flags in a result column definition. */
export const ColumnFlag = {
  notNull: 0x1,
  primaryKey: 0x2,
  longText: 0x10,
  unsigned: 0x20,
  zerofill: 0x40,
  binary: 0x80,
  enum: 0x100,
  autoIncrement: 0x200,
  set: 0x800,
} as const;

/** utf8mb4_general_ci. */
export const TEXT_CHARSET = 45;
export const BINARY_CHARSET = 63;
