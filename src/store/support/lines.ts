/** The one syntax of secrets, keys, tickets and addresses: lines, where `#` begins a comment. */

export interface Line {
  /** Without the white space around it. */
  readonly text: string
  /** Counts from 1. */
  readonly number: number
}

/** The lines that are neither empty nor a comment. */
export function contentLines(text: string): readonly Line[] {
  return text
    .split(/\r\n?|\n/)
    .map((line, index) => ({ text: line.trim(), number: index + 1 }))
    .filter(line => line.text !== '' && !line.text.startsWith('#'))
}

/**
 * Returns a key or a ticket without comments and white space. So it does no harm if a mail program
 * has wrapped it. The caller validates the result.
 */
export function tokenIn(text: string): string {
  return contentLines(text)
    .map(line => line.text.replace(/\s/g, ''))
    .join('')
}
