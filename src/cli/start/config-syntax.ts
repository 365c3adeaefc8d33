/**
 * JSON with comments, read by `jsonc-parser`. This file adds a limit on nesting, and messages for
 * what people get wrong.
 */
import { parseTree, printParseErrorCode, visit, type Node } from 'jsonc-parser'

/** What is wrong with a text, and at which of its characters. */
export interface Problem {
  readonly offset: number
  readonly message: string
}

/** The parser recurses for each level, so a deeper text could overflow the stack. */
const depthMax = 32
const options = { allowTrailingComma: true }

const MISTAKES: Readonly<Partial<Record<ReturnType<typeof printParseErrorCode>, string>>> = {
  PropertyNameExpected: 'expected a field name in double quotes',
  ValueExpected: 'expected a value',
  ColonExpected: "expected ':' after the field name",
  CommaExpected: "expected ',' before this",
  CloseBraceExpected: "expected '}'",
  CloseBracketExpected: "expected ']'",
  EndOfFileExpected: 'the file goes on behind the end of the value',
  UnexpectedEndOfComment: 'a comment does not end',
  UnexpectedEndOfString: 'a text in double quotes does not end on its line',
  UnexpectedEndOfNumber: 'a number is cut short',
  InvalidUnicode: 'a text has a backslash that JSON does not allow; write \\\\ or / in a path',
  InvalidEscapeCharacter:
    'a text has a backslash that JSON does not allow; write \\\\ or / in a path',
  InvalidCharacter: 'a text has a tab or another control character in it'
}

/** The value in `text` with the offsets of its parts, or the first mistake in its syntax. */
export function parseJsonSource(text: string): Node | Problem {
  let depth = 0
  let problem: Problem | undefined
  const stop = (offset: number, message: string): never => {
    problem = { offset, message }
    throw new SyntaxError(message)
  }
  const enter = (offset: number): void => {
    depth++
    if (depth > depthMax) stop(offset, `values are nested more than ${depthMax} deep`)
  }
  const leave = (): void => void depth--
  const onError = (
    code: Parameters<typeof printParseErrorCode>[0],
    offset: number,
    length: number
  ): void => {
    const mistake =
      MISTAKES[printParseErrorCode(code)] ?? strayWord(text.slice(offset, offset + length))
    stop(offset, offset < text.length ? mistake : `${mistake}, found the end of the file`)
  }
  try {
    visit(
      text,
      { onObjectBegin: enter, onArrayBegin: enter, onObjectEnd: leave, onArrayEnd: leave, onError },
      options
    )
  } catch (error) {
    if (problem === undefined) throw error
  }
  return problem ?? parseTree(text, [], options) ?? { offset: 0, message: 'expected a value' }
}

/**
 * Explains a word that is no JSON. The message does not quote the word. A user may have given the
 * file with the cluster's secret as the configuration by mistake, and the secret must not be
 * printed.
 */
function strayWord(word: string): string {
  if (/^[#;]/.test(word)) return 'a comment begins with // in this file'
  if (word.startsWith('```'))
    return 'this is the fence of a block of code in Markdown; take its lines away'
  if (/^['`“”„‘’]/.test(word))
    return 'names and texts are in straight double quotes ("), and this is another kind of quote'
  if (/^[\p{Z}\p{C}]/u.test(word))
    return 'there is an invisible character here, such as a no-break space; type a plain space'
  if (/^\w+=|^export$/.test(word))
    return 'this file takes JSON, like {"cluster": "shop"}, and no NAME=value lines'
  return 'this is not a JSON value; names and texts are in double quotes'
}
