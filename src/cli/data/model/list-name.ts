/** Splits and joins the name of a list, as `collection(name).in(scope).in(subscope)` makes it. */

/** `board:7:a\:b` is the collection `board` with the scopes `7` and `a:b`. */
export function partsOfList(list: string): readonly [name: string, ...scopes: string[]] {
  const end = list.indexOf(':')
  if (end < 0) return [list]
  // Each scope follows a colon, and runs to the next colon that no backslash escapes.
  const scopes = list.slice(end).matchAll(/:((?:\\.|[^:])*)/gs)
  return [
    list.slice(0, end),
    ...Array.from(scopes, ([, scope = '']) => scope.replaceAll(/\\(.)/gs, '$1'))
  ]
}

export function listOfParts([name = '', ...scopes]: readonly string[]): string {
  return [name, ...scopes.map(scope => scope.replaceAll(/[\\:]/g, '\\$&'))].join(':')
}
