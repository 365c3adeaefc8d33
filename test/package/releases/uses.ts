/**
 * Writes a program that uses each declaration of a release in each way that a program could. Not
 * every line compiles: for example, a function with two required texts cannot be given to `map`.
 */
import ts from 'typescript'
import { flowsOf, isHidden, type Flow } from './type-flows.ts'
import { isLiteral, isNullish, type TypeText } from './type-text.ts'

export interface Use {
  /** Such as `Files.add: given to map`. */
  readonly title: string
  /** One line, which is a function that is never called. */
  readonly code: string
}

/**
 * The library also hands these out, but programs write their own. So they may not gain a required
 * member, as other results may.
 */
const writtenByPrograms = /^(ActionDefinition|Codec|FileStorage|Logger|Storage|.*Options)$/

/** A value that the lines call `it`. */
interface Subject {
  readonly path: string
  readonly type: string
  readonly typeParameters: readonly ts.TypeParameterDeclaration[]
}

type Signature = ts.SignatureDeclaration

const namesOf = (nodes: readonly ts.TypeParameterDeclaration[] | undefined): string =>
  nodes?.length ? `<${nodes.map(({ name }) => name.text).join(', ')}>` : ''
const partsOf = (node: ts.TypeNode): readonly ts.TypeNode[] =>
  ts.isParenthesizedTypeNode(node)
    ? partsOf(node.type)
    : ts.isUnionTypeNode(node)
      ? node.types.flatMap(partsOf)
      : [node]
const parametersOf = ({ parameters }: Signature): readonly ts.ParameterDeclaration[] =>
  parameters.filter(({ name }) => name.getText() !== 'this')
const isStatic = (member: ts.Declaration): boolean =>
  (ts.getCombinedModifierFlags(member) & ts.ModifierFlags.Static) !== 0

/** The key of a member as a type, unless it has none that a program can write. */
function keyOf({ name }: ts.NamedDeclaration): string | undefined {
  if (name === undefined || ts.isPrivateIdentifier(name)) return undefined
  if (!ts.isComputedPropertyName(name))
    return ts.isIdentifier(name) ? `'${name.text}'` : name.getText()
  const key = name.expression.getText()
  return key.startsWith('Symbol.') ? `typeof ${key}` : undefined
}

function memberOf(owner: Subject, member: ts.NamedDeclaration, key: string): Subject {
  return {
    ...owner,
    path: `${owner.path}.${member.name?.getText()}`,
    type: `${owner.type}[${key}]`
  }
}

const defined = (subject: Subject): Subject => ({
  ...subject,
  type: `NonNullable<${subject.type}>`
})

/** The functions that a member is, or may be. */
function signaturesOf(member: ts.Node): readonly Signature[] {
  if (ts.isMethodSignature(member)) return [member]
  const type = ts.isPropertySignature(member) ? member.type : undefined
  return type === undefined ? [] : partsOf(type).filter(ts.isFunctionTypeNode)
}

/**
 * True if a program may have given the function to `map`, or to anything else that passes more than
 * it asks for: it needs one value, or a value and its index, or it is a command like `stop`.
 */
function suitsMap(signature: Signature): boolean {
  // The method of a class would lose its `this`.
  if (ts.isMethodDeclaration(signature)) return false
  const [first, second] = parametersOf(signature)
  if (first === undefined) return /^(Promise<)?void>?$/.test(signature.type?.getText() ?? '')
  return (
    second === undefined ||
    (second.questionToken ?? second.dotDotDotToken) !== undefined ||
    second.type?.getText() === 'number'
  )
}

class Writer {
  readonly uses: Use[] = []
  readonly #text: TypeText
  readonly #flows: ReadonlyMap<ts.Symbol, ReadonlySet<Flow>>

  constructor(text: TypeText, flows: ReadonlyMap<ts.Symbol, ReadonlySet<Flow>>) {
    this.#text = text
    this.#flows = flows
  }

  /** `name` is what the program has imported the declaration as. */
  declaration(symbol: ts.Symbol, name: string, node: ts.Declaration): void {
    const value: Subject = { path: symbol.name, type: `typeof ${name}`, typeParameters: [] }
    if (ts.isFunctionDeclaration(node)) this.#calls(value, node)
    if (ts.isVariableDeclaration(node) && node.type) this.#read(value, node.type)
    if (
      !ts.isInterfaceDeclaration(node) &&
      !ts.isTypeAliasDeclaration(node) &&
      !ts.isClassDeclaration(node)
    )
      return
    const { typeParameters = [] } = node
    const type = { path: symbol.name, type: `${name}${namesOf(typeParameters)}`, typeParameters }
    const literals = this.#text.literalsOf(symbol)
    if (literals !== undefined) this.#literals(type, literals)
    else if (ts.isClassDeclaration(node)) this.#class(value, type, node)
    else this.#type(symbol, type, node)
  }

  #class(value: Subject, type: Subject, node: ts.ClassDeclaration): void {
    this.#bases(type, node)
    for (const member of node.members.filter(each => !isHidden(each)))
      if (ts.isConstructorDeclaration(member))
        this.#calls({ ...value, typeParameters: type.typeParameters }, member)
      else this.#member(isStatic(member) ? value : type, member)
  }

  #type(
    symbol: ts.Symbol,
    subject: Subject,
    node: ts.InterfaceDeclaration | ts.TypeAliasDeclaration
  ): void {
    const flows = this.#flows.get(symbol) ?? new Set()
    const isHandedOut = flows.has('result') || flows.has('argument')
    // An option may take more than it did, even where the library shows its options.
    if (isHandedOut && !(symbol.name.endsWith('Options') && flows.has('input')))
      if (ts.isTypeAliasDeclaration(node)) this.#read(subject, node.type)
      else {
        this.#bases(subject, node)
        for (const member of node.members) this.#member(subject, member)
      }
    if (!flows.has('input')) return
    const isOwn = !isHandedOut || writtenByPrograms.test(symbol.name)
    if (ts.isInterfaceDeclaration(node))
      this.#written(subject, this.#text.spelledOut(node, 'input'), node.members, isOwn)
    else if (ts.isTypeLiteralNode(node.type))
      this.#written(subject, this.#text.of(node.type, 'input'), node.type.members, isOwn)
    else if (isOwn || !partsOf(node.type).some(ts.isTypeLiteralNode))
      this.#add(
        subject,
        'written by a program',
        `(it: ${this.#text.of(node.type, 'input')}): ${subject.type} => it`
      )
    if (isOwn && ts.isTypeAliasDeclaration(node) && ts.isFunctionTypeNode(node.type))
      this.#ownFunction(subject, node.type)
  }

  #bases(subject: Subject, node: ts.InterfaceDeclaration | ts.ClassDeclaration): void {
    for (const base of (node.heritageClauses ?? []).flatMap(({ types }) => types))
      this.#fits(subject, `used as ${base.expression.getText()}`, base)
  }

  /** An imitation of a result is given the members that the result has gained. */
  #written(
    subject: Subject,
    old: string,
    members: readonly ts.TypeElement[],
    isOwn: boolean
  ): void {
    const type = isOwn ? old : `${old} & Omit<${subject.type}, keyof (${old})>`
    this.#add(subject, 'written by a program', `(it: ${type}): ${subject.type} => it`)
    for (const member of isOwn ? members : []) {
      const key = keyOf(member)
      if (key === undefined) continue
      const held = memberOf(subject, member, key)
      this.#add(held, 'given', `(it: ${held.type}) => it`)
      for (const signature of signaturesOf(member))
        this.#ownFunction({ ...held, type: `Extract<${held.type}, CallableFunction>` }, signature)
    }
  }

  /** A program leaves the types of its parameters to the compiler, and its tests call it by hand. */
  #ownFunction(subject: Subject, signature: Signature): void {
    const parameters = parametersOf(signature)
    if (signature.typeParameters || parameters.some(each => each.dotDotDotToken)) return
    const names = parameters.map((_, at) => `a${at}`).join(', ')
    const types = parameters.map(each => this.#typeOf(each, 'argument')).join(', ')
    const body = `{ const got: [${types}] = [${names}]; throw got }`
    this.#add(subject, 'written without types', `(): ${subject.type} => (${names}) => ${body}`)
    const byHand = parameters.map((each, at) => `, a${at}: ${this.#byHand(each)}`).join('')
    this.#add(subject, 'called by a test', `(it: ${subject.type}${byHand}) => it(${names})`)
  }

  /** A test builds an argument field by field, unless the library gives it one as a result. */
  #byHand(parameter: ts.ParameterDeclaration): string {
    const { type } = parameter
    const isPlain = type !== undefined && ts.isTypeReferenceNode(type) && !type.typeArguments
    const symbol = isPlain ? this.#text.ourSymbolAt(type.typeName) : undefined
    const node = symbol?.declarations?.find(ts.isInterfaceDeclaration)
    return symbol === undefined || node === undefined || this.#flows.get(symbol)?.has('result')
      ? this.#typeOf(parameter, 'input')
      : this.#text.spelledOut(node, 'input')
  }

  #member(owner: Subject, member: ts.TypeElement | ts.ClassElement): void {
    if (ts.isCallSignatureDeclaration(member) || ts.isConstructSignatureDeclaration(member))
      this.#calls(owner, member)
    if (ts.isIndexSignatureDeclaration(member))
      this.#read(
        { ...owner, type: `${owner.type}[${member.parameters[0]?.type?.getText()}]` },
        member.type
      )
    const key = keyOf(member)
    if (key === undefined) return
    const subject = memberOf(owner, member, key)
    const isOptional = 'questionToken' in member && member.questionToken !== undefined
    if (ts.isMethodSignature(member) || ts.isMethodDeclaration(member))
      this.#calls(isOptional ? defined(subject) : subject, member)
    else if (
      ts.isPropertySignature(member) ||
      ts.isPropertyDeclaration(member) ||
      ts.isGetAccessor(member)
    )
      if (member.type) this.#read(isOptional ? defined(subject) : subject, member.type)
  }

  #read(subject: Subject, node: ts.TypeNode): void {
    const parts = partsOf(node).filter(part => !isNullish(part))
    const [only] = parts
    if (ts.isFunctionTypeNode(node)) this.#calls(subject, node)
    else if (ts.isTypeLiteralNode(node))
      for (const member of node.members) this.#member(subject, member)
    else if (ts.isIntersectionTypeNode(node))
      for (const part of node.types) this.#read(subject, part)
    else if (parts.length > 1 && parts.some(ts.isTypeLiteralNode)) this.#cases(subject, parts)
    else this.#fits(subject, 'read', node)
    if (only !== undefined && only !== node && parts.length === 1)
      this.#read(defined(subject), only)
    for (const part of parts.filter(isLiteral)) this.#has(subject, part.getText())
  }

  #literals(subject: Subject, literals: readonly string[]): void {
    this.#add(subject, 'read', `(it: ${subject.type}): string => it`)
    for (const literal of literals) this.#has(subject, literal)
  }

  #has(subject: Subject, literal: string): void {
    this.#add(subject, `compared with ${literal}`, `(): ${subject.type} => ${literal}`)
  }

  /** A program picks a case of a union by the fields that are literals, or else by all fields. */
  #cases(subject: Subject, parts: readonly ts.TypeNode[]): void {
    for (const part of parts.filter(ts.isTypeLiteralNode)) {
      const fields = part.members.filter(ts.isPropertySignature)
      const marks = fields.filter(({ type }) => type && partsOf(type).every(ts.isLiteralTypeNode))
      const shape = (marks.length > 0 ? marks.slice(0, 1) : fields)
        .map(
          ({ name, type }) => `${name.getText()}: ${marks.length > 0 ? type?.getText() : 'unknown'}`
        )
        .join('; ')
        .replaceAll(/\s+/g, ' ')
      const picked = {
        ...subject,
        path: `${subject.path} { ${shape} }`,
        type: `Extract<${subject.type}, { ${shape} }>`
      }
      this.#add(picked, 'tested for', `(): [${picked.type}] extends [never] ? never : true => true`)
      this.#read(picked, part)
    }
  }

  #fits(subject: Subject, how: string, node: ts.Node): void {
    this.#add(subject, how, `(it: ${subject.type}): ${this.#text.of(node, 'result')} => it`)
  }

  #calls(subject: Subject, signature: Signature): void {
    const parameters = parametersOf(signature)
    const isNew =
      ts.isConstructorDeclaration(signature) || ts.isConstructSignatureDeclaration(signature)
    const callee = isNew ? 'new it' : 'it'
    const result = this.#resultOf(signature)
    const add = (how: string, given: readonly string[], rest: string): void =>
      this.#add(
        subject,
        how,
        `(it: ${subject.type}) => ${this.#text.typeParameters(signature.typeParameters)}(${given.join(', ')})${rest}`
      )
    const names = parameters.map(({ dotDotDotToken }, at) => `${dotDotDotToken ? '...' : ''}a${at}`)
    const typed = parameters.map((each, at) => `${names[at]}: ${this.#typeOf(each, 'input')}`)
    const all = names.join(', ')

    const needed = parameters.filter(each => !each.questionToken && !each.dotDotDotToken).length
    for (const count of new Set([needed, parameters.length]))
      add(
        `called with ${count} arguments`,
        typed,
        `: ${result} => ${callee}(${names.slice(0, count).join(', ')})`
      )
    if (signature.typeParameters)
      add(
        'called with type arguments',
        typed,
        `: ${result} => ${callee}${namesOf(signature.typeParameters)}(${all})`
      )
    if (isNew) return
    if (signature.type && ts.isTypePredicateNode(signature.type))
      this.#add(
        subject,
        'used as a guard',
        `(it: ${subject.type}): (${this.#text.typeParameters(signature.typeParameters)}(${signature.parameters.map(each => this.#text.of(each, 'result')).join(', ')}) => ${this.#text.of(signature.type, 'input')}) => it`
      )
    const [first] = parameters
    const item = first === undefined ? 'string' : this.#typeOf(first, 'input')
    if (suitsMap(signature))
      add('given to map', [`list: (${item})[]`], `: Array<${result}> => list.map(it)`)
    // A wrapper gets at the type of options in this way, if no entry exports that type.
    if (signature.typeParameters && parameters.at(-1)?.questionToken) {
      const last = parameters.length - 1
      add(
        'called with options of its `Parameters`',
        typed.with(last, `a${last}: Parameters<typeof it>[${last}]`),
        `: ${result} => it(${all})`
      )
    }
  }

  #resultOf({ type }: Signature): string {
    if (type === undefined) return 'unknown'
    if (ts.isTypePredicateNode(type)) return type.assertsModifier ? 'void' : 'boolean'
    return this.#text.of(type, 'result')
  }

  #typeOf({ type, questionToken }: ts.ParameterDeclaration, flow: Flow): string {
    const text = type === undefined ? 'unknown' : this.#text.of(type, flow)
    return questionToken ? `(${text}) | undefined` : text
  }

  #add({ path, typeParameters }: Subject, how: string, code: string): void {
    const generic = this.#text.typeParameters(typeParameters)
    this.uses.push({ title: `${path}: ${how}`, code: `void (${generic}${code});` })
  }
}

/**
 * The uses of these exports, and of the types that they lead to. `importedAs` gives the names under
 * which the program has imported a declaration.
 */
export function usesOf(
  checker: ts.TypeChecker,
  text: TypeText,
  exported: ReadonlySet<ts.Symbol>,
  importedAs: (symbol: ts.Symbol) => readonly string[]
): readonly Use[] {
  const flows = flowsOf(checker, exported)
  const writer = new Writer(text, flows)
  // A union of texts that has no public name is written out wherever it is used.
  for (const symbol of [...flows.keys()].filter(
    each => exported.has(each) || !text.literalsOf(each)
  ))
    for (const name of importedAs(symbol))
      for (const node of symbol.declarations ?? []) writer.declaration(symbol, name, node)
  return writer.uses
}
