/**
 * A prefix that says "take the rest of this secret or name literally". The command line refuses a
 * text that looks like a mistake, such as `"abc"` with its quotes. A user who does mean the quotes
 * writes `dynamesh-exact:"abc"`. The library strips the prefix too, so that a program and a command
 * derive the same key from one environment variable.
 */

export const exactMark = 'dynamesh-exact:'

export function withoutExactMark(text: string): string {
  return text.startsWith(exactMark) ? text.slice(exactMark.length) : text
}
