/**
 * Writes a type of a release as a program of that release would. Like a program, the text calls the
 * library's types by name, so it means today's types when it is compiled against today's package.
 */
import ts from 'typescript'
import { flowOfParameters, isHidden, isOurs, resolved, type Flow } from './type-flows.ts'

/** A union among their arguments is a list of keys. */
const takeKeys = /^(Pick|Omit|Record|Exclude|Extract)$/

export const isLiteral = (node: ts.TypeNode): boolean =>
  ts.isLiteralTypeNode(node) && ts.isStringLiteral(node.literal)
export const isNullish = (node: ts.TypeNode): boolean => /^(null|undefined)$/.test(node.getText())

function mayGrow({ parent }: ts.UnionTypeNode): boolean {
  if (ts.isTypeReferenceNode(parent)) return !takeKeys.test(parent.typeName.getText())
  if (ts.isExpressionWithTypeArguments(parent)) return !takeKeys.test(parent.expression.getText())
  return ![
    ts.isIndexedAccessTypeNode,
    ts.isTypeParameterDeclaration,
    ts.isConditionalTypeNode
  ].some(is => is(parent))
}

export class TypeText {
  /** The library's declarations that the texts mention, with the names that they have there. */
  readonly names = new Map<ts.Symbol, string>()
  readonly #checker: ts.TypeChecker
  readonly #exported: ReadonlySet<ts.Symbol>

  constructor(checker: ts.TypeChecker, exported: ReadonlySet<ts.Symbol>) {
    this.#checker = checker
    this.#exported = exported
  }

  nameOf(symbol: ts.Symbol): string {
    const name = this.names.get(symbol) ?? `${symbol.name}$${this.names.size}`
    this.names.set(symbol, name)
    return name
  }

  /** The library's declaration that a name stands for. */
  ourSymbolAt(name: ts.Node): ts.Symbol | undefined {
    const symbol = this.#checker.getSymbolAtLocation(name)
    const target = symbol && resolved(this.#checker, symbol)
    return target !== undefined && isOurs(target) ? target : undefined
  }

  /** The members of a type that is a union of texts, however it is declared. */
  literalsOf(symbol: ts.Symbol): readonly string[] | undefined {
    if (!(symbol.flags & ts.SymbolFlags.TypeAlias)) return undefined
    const type = this.#checker.getDeclaredTypeOfSymbol(symbol)
    if (!type.isUnion() || !type.types.every(each => each.isStringLiteral())) return undefined
    return type.types.map(({ value }) => `'${value}'`)
  }

  /** The text is one line. */
  of(node: ts.Node, flow: Flow): string {
    if (ts.isJSDoc(node)) return ''
    if (ts.isIdentifier(node)) return this.#ofName(node, flow)
    if (ts.isUnionTypeNode(node) && flow !== 'input' && mayGrow(node))
      return this.#grown(node, flow)
    if (ts.isImportTypeNode(node) && node.qualifier && this.ourSymbolAt(node.qualifier))
      return `${node.isTypeOf ? 'typeof ' : ''}${this.of(node.qualifier, flow)}${this.#list(node.typeArguments, flow)}`
    if (ts.isToken(node)) return node.getText()
    const inner = ts.isParameter(node) ? flowOfParameters(flow) : flow
    return node
      .getChildren()
      .map(child => this.of(child, inner))
      .join(' ')
  }

  /** `<Value extends Json = string>`, or nothing. */
  typeParameters(nodes: readonly ts.TypeParameterDeclaration[] | undefined): string {
    return this.#list(nodes, 'input').replaceAll(/\b(in|out) (?=\w+ ?[,>=e])/g, '')
  }

  /** The members and bases of an interface, as a type that does not mention that interface. */
  spelledOut(node: ts.InterfaceDeclaration, flow: Flow): string {
    const bases = (node.heritageClauses ?? []).flatMap(({ types }) => types)
    const members = node.members.filter(member => !isHidden(member))
    return [
      ...bases.map(base => this.of(base, flow)),
      `{ ${members.map(member => this.of(member, flow).replace(/;?$/, ';')).join(' ')} }`
    ].join(' & ')
  }

  #list(nodes: readonly ts.Node[] | undefined, flow: Flow): string {
    return nodes?.length ? `<${nodes.map(node => this.of(node, flow)).join(', ')}>` : ''
  }

  /** A union that the library hands out may gain members, but not `null` or `undefined`. */
  #grown({ types }: ts.UnionTypeNode, flow: Flow): string {
    const isNamed = (node: ts.TypeNode): boolean =>
      ts.isTypeReferenceNode(node) && this.ourSymbolAt(node.typeName) !== undefined
    return [
      ...types.map(type => this.of(type, flow)),
      ...(types.some(isLiteral) ? ['string'] : []),
      ...(types.filter(isNamed).length > 1 ? ['object'] : [])
    ].join(' | ')
  }

  #ofName(node: ts.Identifier, flow: Flow): string {
    const ours = this.ourSymbolAt(node)
    const literals = ours && !this.#exported.has(ours) ? this.literalsOf(ours) : undefined
    if (literals !== undefined) return flow === 'input' ? `(${literals.join(' | ')})` : 'string'
    if (ours !== undefined) return this.nameOf(ours)
    const [imported] = this.#checker.getSymbolAtLocation(node)?.declarations ?? []
    const from = ts.findAncestor(imported, ts.isImportDeclaration)?.moduleSpecifier.getText()
    if (imported === undefined || from === undefined) return node.text
    if (!ts.isImportSpecifier(imported)) return `import(${from})`
    return `import(${from}).${(imported.propertyName ?? imported.name).text}`
  }
}
