/**
 * Tells from a function's source whether the function is *closed*, which means that it has no free
 * variable. `entry => entry.title` is closed, so every function with that source gives the same
 * results. `entry => entry[field]` and `entry => fold(entry.title)` are *open*: their source says
 * nothing of `field` or `fold`.
 *
 * Calling a closed function open costs a pass over the list, and the opposite gives wrong results.
 * So this knows only a small part of JavaScript, and calls all else open: a declaration, an
 * assignment, a default, `this`, and the `[native code]` of a bound function.
 */

const operators = new Set(['return', 'typeof', 'void', 'in', 'if', 'else'])
/** `Date` and `Intl` are missing, because they depend on the device's time zone and language. */
const constants = new Set(
  'true false null undefined NaN Infinity Array Boolean JSON Math Number Object String'.split(' ')
)

const name = /[\p{ID_Start}_$][\p{ID_Continue}$]*/u
const wholeName = new RegExp(`^${name.source}$`, 'u')
const blank = /\s+|\/\/.*|\/\*[^]*?\*\//y
const template = /`(?:[^`\\$]|\\[^]|\$(?!\{)|\$\{[^`{}/]*\})*`/y
const pattern = /\/(?:[^/\\[\n]|\\.|\[(?:[^\]\\\n]|\\.)*\])+\/[a-z]*/y
const literal = /'(?:[^'\\]|\\[^])*'|"(?:[^"\\]|\\[^])*"|\.?\d[\w.]*/y
const nameOrSign = new RegExp(
  String.raw`${name.source}|=>|\.\.\.|\?\.(?!\d)|[=!]==?|[<>]=|\+(?!\+)|-(?!-)|[()[\]{},;:?.!~*/%&|^<>]`,
  'uy'
)
/** The token of each literal. */
const value = '0'

const isOpening = (token = ''): boolean => /^[([{]$/.test(token)
const isClosing = (token = ''): boolean => /^[)\]}]$/.test(token)

/** Is `undefined` for a source with anything unknown in it. */
function tokensOf(source: string): string[] | undefined {
  const tokens: string[] = []
  let at = 0
  const take = (kind: RegExp): string | undefined => {
    kind.lastIndex = at
    const text = kind.exec(source)?.[0]
    at += text?.length ?? 0
    return text
  }
  while (at < source.length) {
    if (take(blank) !== undefined) continue
    const before = tokens.at(-1) ?? ''
    if (source[at] === '`') {
      const parts = take(template)?.matchAll(/\\[^]|\$\{([^}]*)\}/g)
      const inner = parts && tokensOf([...parts].map(([, code = '0']) => `(${code})`).join())
      if (inner === undefined) return undefined
      tokens.push('(', ...inner, ')')
    } else if (source[at] === '/' && (operators.has(before) || before === '}')) return undefined
    else if (source[at] === '/' && !wholeName.test(before) && !/^[0)\]]$/.test(before)) {
      // No value comes before this slash, so it cannot divide.
      if (take(pattern) === undefined) return undefined
      tokens.push(value)
    } else {
      const token = take(literal) === undefined ? take(nameOrSign) : value
      if (token === undefined) return undefined
      tokens.push(token)
    }
  }
  return tokens
}

/** The position of the bracket that closes the one at `start`. */
function closingOf(tokens: readonly string[], start: number): number {
  let depth = 0
  return tokens.findIndex(
    (token, at) => at >= start && (depth += +isOpening(token) - +isClosing(token)) === 0
  )
}

/** Rewrites the head of `function keys(entry) {…}`, or of a method, to that of an arrow. */
function asArrow(tokens: readonly string[]): readonly string[] {
  const start = tokens.indexOf('(')
  const end = closingOf(tokens, start) + 1
  const isHead = tokens.slice(0, start).every(token => wholeName.test(token))
  if (start < 1 || !isHead || tokens[end] !== '{') return tokens
  return [...tokens.slice(start, end), '=>', ...tokens.slice(end)]
}

/** The names that a list of parameters binds. A computed key, as in `{ [field]: text }`, is unknown. */
function namesIn(parameters: readonly string[]): string[] | undefined {
  if (parameters.join('').includes(']:')) return undefined
  return parameters.filter((token, at) => wholeName.test(token) && parameters[at + 1] !== ':')
}

/** True for a variable, which a parameter may bind, and for a method that asks for the language. */
function isFree(tokens: readonly string[], at: number): boolean {
  const [before, token = '', after] = [tokens[at - 1], tokens[at], tokens[at + 1]]
  if (before === '.' || before === '?.') return /locale/i.test(token)
  const isKey = after === ':' && (before === '{' || before === ',')
  return wholeName.test(token) && !isKey && !operators.has(token) && !constants.has(token)
}

export function isClosedSource(source: string): boolean {
  const tokens = asArrow(tokensOf(source) ?? [])
  /** The brackets around the present token, each with the parameters of an arrow directly in it. */
  const scopes = [{ bracket: '(', names: [] as string[] }]
  for (let at = 0; at < tokens.length; at++) {
    const [before = '(', token = ''] = [tokens[at - 1], tokens[at]]
    const scope = scopes.at(-1)
    if (scope === undefined) return false
    const end = token === '(' ? closingOf(tokens, at) : at
    if (tokens[end + 1] === '=>') {
      // Only the end of an argument is easy to find, so an arrow elsewhere is unknown.
      const names = namesIn(tokens.slice(at, end + 1))
      if (!names || scope.bracket !== '(' || !['(', ','].includes(before)) return false
      scope.names.push(...names)
      at = end + 1
    } else if (isOpening(token)) scopes.push({ bracket: token, names: [] })
    else if (isClosing(token)) scopes.pop()
    else if (token === ',') scope.names = []
    else if (isFree(tokens, at) && !scopes.some(({ names }) => names.includes(token))) return false
  }
  return tokens.includes('=>')
}
