/**
 * The escape of a secret or a name. The command line refuses a text that looks like a mistake, such
 * as `"abc"` with its quotes, and `dynamesh-exact:"abc"` says that the quotes are meant. The library
 * strips the mark too, so that a program and a command derive the same key from one variable.
 */
export const exactMark = 'dynamesh-exact:'

export function withoutExactMark(text: string): string {
  return text.startsWith(exactMark) ? text.slice(exactMark.length) : text
}
