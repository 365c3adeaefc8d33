/**
 * How the program can be called again from another terminal, so that a printed command works when
 * it is pasted.
 */
import { basename, relative, resolve } from 'node:path'

/**
 * The words that call this program: `dynamesh`, `npx dynamesh`, or `node` with the script's path.
 * If a package manager has started the program, as by `npm start` in a checkout, `dynamesh` may not
 * be on another terminal's PATH, so the result is `npx dynamesh`. The variables `npm_command` and
 * `npm_config_user_agent` reveal such a start.
 */
export function invocationText(
  environment: Readonly<Record<string, string | undefined>>,
  script: string,
  folder: string
): string {
  if (basename(script) === 'dynamesh')
    return environment['npm_command'] === undefined ? 'dynamesh' : 'npx dynamesh'
  if (/\bnode\/v/.test(environment['npm_config_user_agent'] ?? '')) return 'npx dynamesh'
  return `node ${shellQuoted(relative(folder, resolve(folder, script)))}`
}

/** A folder as a person would type it from `folder`. */
export function typedPath(folder: string, path: string): string {
  const short = relative(folder, path)
  if (short === '') return '.'
  return short.startsWith('..') ? path : short
}

/** `text` as one word of a POSIX shell. */
export function shellQuoted(text: string): string {
  return /^[\w@%+=:,./-]+$/.test(text) ? text : `'${text.replaceAll("'", String.raw`'\''`)}'`
}
