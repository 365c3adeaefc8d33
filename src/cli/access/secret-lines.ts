/**
 * Parses the cluster secrets in the text of a file or a variable: one on each line, between
 * comments. The cluster's key is derived from the secret, so a secret with stray quotes gives
 * another key than the same secret without them. Removing such characters would be a guess, and
 * could lock a peer out of its cluster. So a line is taken as it is written, or refused, and never
 * cleaned. An error names the line, and never quotes it. A secret that only looks like a mistake
 * can be written with `exactMark`, the prefix `dynamesh-exact:`, before it.
 */
import { StoreError } from '../../dynamo/core/errors.ts'
import { CREATED_SECRET, secretRefusal } from '../../store/engine/input/secret.ts'
import { exactMark } from '../../store/support/exact-mark.ts'
import { contentLines } from '../../store/support/lines.ts'
import { removeOrMark, strayCharacters } from '../shell/terminal/stray-characters.ts'

const commentOrMark = `Begin a comment with #, or, if the line is a secret as it is, write ${exactMark} directly before it`

/**
 * The secrets as the option `secret` takes them. `source` names the file or the variable. Throws
 * `ERR_SECRET_WEAK`.
 */
export function secretsIn(text: string, source: string): readonly string[] {
  const lines = contentLines(text)
  if (lines.length === 0 && text.trim() !== '')
    throw new StoreError(
      'ERR_SECRET_WEAK',
      `${source} has only comments. Add the secret on a line of its own. If it begins with #, write ${exactMark} directly before it.`
    )
  const secrets = lines.map(line => line.text)
  // A secret that `dynamesh secret` has made may be wrapped over several lines. If the joined lines
  // are exactly one such secret, they count as one. They are too short to be two secrets.
  const joined = secrets.join('')
  if (CREATED_SECRET.exec(joined)?.[0] === joined) return [joined]
  for (const line of lines) {
    const problem = mistakeIn(line.text, lines.length > 1) ?? secretRefusal(line.text)
    if (problem === undefined) continue
    const rule =
      lines.length > 1 ? ' Each line is a secret of its own, unless it begins with #.' : ''
    throw new StoreError('ERR_SECRET_WEAK', `Line ${line.number} of ${source}: ${problem}.${rule}`)
  }
  return secrets
}

/**
 * Returns a message if the line seems to have more in it than a secret. The message says both how
 * to correct the line, and how to mark it if it is meant as it is.
 */
function mistakeIn(line: string, hasOtherLines: boolean): string | undefined {
  if (line.startsWith(exactMark)) return undefined
  // Every secret of the file opens the cluster. If Ada's remark "// the shop's cluster" counted as
  // one, anybody who guessed those words would get in.
  if (/^(\/\/|;)/.test(line) || (hasOtherLines && /\s/.test(line)))
    return `it may be a remark and not a secret. ${commentOrMark}`
  const addition = additionTo(line)
  return addition === undefined ? undefined : `the secret has ${addition}. ${removeOrMark}`
}

function additionTo(line: string): string | undefined {
  if (/^(export\s+\w+|[A-Z][A-Z\d_]{3,})=[^=\s]/.test(line))
    return 'a name before it, as in NAME=value'
  if (/\s#/.test(line)) return 'a comment in it'
  // True if the line has a secret that `dynamesh secret` has made, with other characters around it.
  // Letters, digits, colons and hyphens do not count, because somebody may have composed
  // `shop:7kq2m-…` on purpose. But the comma in `7kq2m-…,` is a slip.
  const isDecorated =
    /[^\w:-]/.test(line) && CREATED_SECRET.test(line.replace(/\s/g, '').replace(/\p{Pd}/gu, '-'))
  return (
    strayCharacters(line) ??
    (isDecorated ? 'spaces, punctuation or words added to what "dynamesh secret" makes' : undefined)
  )
}
