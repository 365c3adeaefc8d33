/**
 * Diagnostics for people. Arguments are plain data; an implementation escapes them before printing.
 */
export interface Logger {
  debug(message: string, details?: Readonly<Record<string, unknown>>): void
  info(message: string, details?: Readonly<Record<string, unknown>>): void
  warn(message: string, details?: Readonly<Record<string, unknown>>): void
  /** Gets the loss of a user's work that the app has not heard of. Without it, `warn` does. */
  error?(message: string, details?: Readonly<Record<string, unknown>>): void
}
