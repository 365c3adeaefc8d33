/** Helpers for texts that all kinds of words share. */

/** The first code points of a text. Each has at most two code units, so the slice saves work. */
export function cut(text: string, lengthMax: number): string {
  if (text.length <= lengthMax) return text
  return Array.from(text.slice(0, 2 * lengthMax))
    .slice(0, lengthMax)
    .join('')
}

/**
 * Does what `matchAll` does, for a global pattern that matches no empty text. `matchAll` copies its
 * pattern in each call, and with a class of all letters that costs more than the matching.
 */
export function matchesOf(text: string, pattern: RegExp): readonly RegExpExecArray[] {
  const matches: RegExpExecArray[] = []
  for (let match = pattern.exec(text); match; match = pattern.exec(text)) matches.push(match)
  return matches
}
