/** Finds the declarations that a program of a release can meet, and the ways that their values go. */
import ts from 'typescript'

/**
 * A `result` comes from the library. An `input` goes to it. An `argument` is what the library gives
 * to a function of the program.
 */
export type Flow = 'result' | 'input' | 'argument'

/** The flow of the parameters of a function that itself has this flow. */
export const flowOfParameters = (flow: Flow): Flow => (flow === 'input' ? 'argument' : 'input')

/**
 * What no entry exports from these folders is machinery, such as the `ringPeer` of a simulated peer.
 * A program can only pass it on. The folders before 0.7.0 had no `dynamo/` and no `peer/`.
 */
const machinery =
  /\/dist\/((dynamo\/)?protocol|adapters|simulation|store\/(?!(api|crdt|support|(peer\/)?collections)\/))/

export const isOurs = (symbol: ts.Symbol): boolean =>
  symbol.declarations?.some(
    node => node.getSourceFile().fileName.includes('/dynamesh/dist/') && isTopLevel(node)
  ) === true

function isTopLevel(node: ts.Node): boolean {
  const statement = ts.isVariableDeclaration(node) ? node.parent.parent : node
  return !ts.isSourceFile(node) && ts.isSourceFile(statement.parent)
}

const isKeyOf = (node: ts.Node): boolean =>
  ts.isTypeOperatorNode(node) && node.operator === ts.SyntaxKind.KeyOfKeyword

export function isHidden(member: ts.Declaration): boolean {
  const name = ts.getNameOfDeclaration(member)
  return (
    (name !== undefined && ts.isPrivateIdentifier(name)) ||
    (ts.getCombinedModifierFlags(member) & ts.ModifierFlags.NonPublicAccessibilityModifier) !== 0
  )
}

export function resolved(checker: ts.TypeChecker, symbol: ts.Symbol): ts.Symbol {
  return symbol.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol
}

export function flowsOf(
  checker: ts.TypeChecker,
  exported: ReadonlySet<ts.Symbol>
): ReadonlyMap<ts.Symbol, ReadonlySet<Flow>> {
  const flows = new Map<ts.Symbol, Set<Flow>>()

  function reach(symbol: ts.Symbol, flow: Flow): void {
    const known = flows.get(symbol) ?? new Set()
    if (known.has(flow) || !isOurs(symbol)) return
    const declarations = symbol.declarations ?? []
    const isInside = (node: ts.Node): boolean =>
      ts.isClassDeclaration(node) || machinery.test(node.getSourceFile().fileName)
    if (!exported.has(symbol) && declarations.some(isInside)) return
    flows.set(symbol, known.add(flow))
    for (const declaration of declarations) visit(declaration, flow)
  }

  function visit(node: ts.Node, flow: Flow): void {
    if (ts.isClassElement(node) && isHidden(node)) return
    const symbol = ts.isIdentifier(node) ? checker.getSymbolAtLocation(node) : undefined
    if (symbol !== undefined) reach(resolved(checker, symbol), flow)
    // A program names a key of such a type, or holds a member of it, and never builds the whole.
    if (isKeyOf(node) || ts.isIndexedAccessTypeNode(node))
      node.forEachChild(child => visit(child, 'result'))
    else if (ts.isTypeParameterDeclaration(node) && !ts.isMappedTypeNode(node.parent))
      node.forEachChild(child => visit(child, 'input'))
    else
      node.forEachChild(child => visit(child, ts.isParameter(node) ? flowOfParameters(flow) : flow))
  }

  for (const symbol of exported) if (symbol.flags & ts.SymbolFlags.Value) reach(symbol, 'result')
  // No value leads to some types, such as the details of an error.
  for (const symbol of [...exported].filter(each => !flows.has(each))) reach(symbol, 'result')
  return flows
}
