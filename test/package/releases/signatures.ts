/**
 * Compares the type declarations of a release with today's, and finds the changes that stop a
 * program from compiling.
 *
 * The compiler's own test of assignability does not serve here. To it the brands and private fields
 * of two copies never match, a new error code breaks every type that mentions an error, and a
 * method may narrow its parameters unnoticed. So this walks both types side by side. What the
 * library hands out may gain members and literals. What a program hands in may become more lenient.
 * Types that depend on a type parameter, such as conditional types, are not compared: the programs
 * of `programs.test.ts` use those.
 */
import ts from 'typescript'

/**
 * `out` is for a value that goes from the library to the program, and `in` for one that goes the
 * other way.
 */
type Flow = 'out' | 'in'

interface Pair {
  readonly old: ts.Type
  readonly now: ts.Type
  readonly flow: Flow
  readonly path: string
}

/** An export of the release, and today's export of the same name. */
export interface ExportPair {
  readonly old: ts.Symbol
  readonly now: ts.Symbol
}

/**
 * The library hands these out, but programs also write their own. So they may not gain a required
 * member.
 */
const writtenByPrograms: ReadonlySet<string> = new Set(['Storage', 'Codec', 'Logger'])

/** A part of the machinery that is a union today. The compiler knows only its members' names. */
const dividedMachinery: Readonly<Record<string, readonly string[]>> = {
  RingPeer: ['RingPeer', 'ClientPeer', 'MemberPeer']
}

const namedKinds = ts.SymbolFlags.Interface | ts.SymbolFlags.Class | ts.SymbolFlags.TypeAlias

const isDeclaredByUs = (symbol: ts.Symbol | undefined): symbol is ts.Symbol =>
  symbol?.declarations?.some(node => node.getSourceFile().fileName.includes('/dynamesh/dist/')) ===
  true
const isObject = (type: ts.Type): boolean =>
  (type.flags & (ts.TypeFlags.Object | ts.TypeFlags.Intersection)) !== 0
const partsOf = (type: ts.Type): readonly ts.Type[] => (type.isUnion() ? type.types : [type])
const isOptional = (member: ts.Symbol): boolean => (member.flags & ts.SymbolFlags.Optional) !== 0
const shortest = (attempts: readonly (readonly string[])[]): readonly string[] | undefined =>
  attempts.toSorted((a, b) => a.length - b.length)[0]

/** The type that a value has, and the type that it must fit. */
function ends({ old, now, flow }: Pair): readonly [given: ts.Type, wanted: ts.Type] {
  return flow === 'out' ? [now, old] : [old, now]
}

function withEnds(pair: Pair, given: ts.Type, wanted: ts.Type): Pair {
  return pair.flow === 'out'
    ? { ...pair, now: given, old: wanted }
    : { ...pair, old: given, now: wanted }
}

class Comparison {
  /** The named types of the release that were met, by the way in which their values go. */
  readonly met = { out: new Set<ts.Symbol>(), in: new Set<ts.Symbol>() }
  readonly #checker: ts.TypeChecker
  readonly #exported: ReadonlySet<ts.Symbol>
  /**
   * False for a type that a program only passes back. Such a type may gain members, because no
   * program has to build it.
   */
  readonly #isBuiltByPrograms: (type: ts.Symbol) => boolean
  readonly #entered = new Set<ts.Symbol | ts.Type>()
  readonly #known = {
    out: new Map<ts.Type, Map<ts.Type, readonly string[]>>(),
    in: new Map<ts.Type, Map<ts.Type, readonly string[]>>()
  }

  constructor(
    checker: ts.TypeChecker,
    exported: ReadonlySet<ts.Symbol>,
    isBuiltByPrograms: (type: ts.Symbol) => boolean
  ) {
    this.#checker = checker
    this.#exported = exported
    this.#isBuiltByPrograms = isBuiltByPrograms
  }

  breaks(pair: Pair): readonly string[] {
    const [given, wanted] = ends(pair)
    if (given === wanted || given.flags & (ts.TypeFlags.Any | ts.TypeFlags.Never)) return []
    if (wanted.flags & (ts.TypeFlags.Any | ts.TypeFlags.Unknown | ts.TypeFlags.Void)) return []
    if (this.#isMachinery(pair)) return []
    if (given.isUnion() || wanted.isUnion())
      return partsOf(given).flatMap(part => this.#partBreaks(pair, part))
    if ((given.flags | wanted.flags) & ts.TypeFlags.Instantiable) return []
    const [plainGiven, plainWanted] = [this.#unbranded(given), this.#unbranded(wanted)]
    if (plainWanted !== wanted && plainGiven === given) return [this.#changed(pair)]
    if (plainGiven !== given) return this.breaks(withEnds(pair, plainGiven, plainWanted))
    if (isObject(wanted) && isObject(given)) return this.#objectBreaks(pair)
    const isOtherLiteral =
      pair.flow === 'out' && given.isLiteral() && wanted.isLiteral() && given.flags === wanted.flags
    return isOtherLiteral || this.#checker.isTypeAssignableTo(given, wanted)
      ? []
      : [this.#changed(pair)]
  }

  /**
   * One member of a union must fit one of the other side. Those that look like it tell best what is
   * wrong, so they come first.
   */
  #partBreaks(pair: Pair, part: ts.Type): readonly string[] {
    const attempts = partsOf(ends(pair)[1]).map(wanted => withEnds(pair, part, wanted))
    const label = this.#label(part)
    const twins = attempts.filter(attempt => this.#label(ends(attempt)[1]) === label)
    if (twins.length > 0) return shortest(twins.map(twin => this.breaks(twin))) ?? []
    return attempts.some(attempt => this.breaks(attempt).length === 0) ? [] : [this.#changed(pair)]
  }

  /**
   * A named type that no entry exports is a part of the machinery, which a program can only pass
   * on.
   */
  #isMachinery({ old, now }: Pair): boolean {
    const name = this.#nameOf(old)
    if (name === undefined || this.#exported.has(name)) return false
    const successors = dividedMachinery[name.name] ?? [name.name]
    return successors.includes(this.#nameOf(now)?.name ?? '')
  }

  /** The text or bytes that a branded type is made of. Any other type is returned as it is. */
  #unbranded(type: ts.Type): ts.Type {
    return (
      (type.isIntersection() ? type.types.find(part => !this.#isOurs(part)) : undefined) ?? type
    )
  }

  #objectBreaks(pair: Pair): readonly string[] {
    const { old, now, flow } = pair
    if (!this.#isOurs(ends(pair)[1])) return this.#foreignBreaks(pair)
    const name = this.#nameOf(old)
    if (name !== undefined) {
      const isPassedBack = flow === 'in' && !this.#isBuiltByPrograms(name)
      if (isPassedBack && name.name === this.#nameOf(now)?.name) return []
      this.met[flow].add(name)
    }
    return this.#shapeBreaks({ ...pair, path: name?.name ?? pair.path })
  }

  #shapeBreaks(pair: Pair): readonly string[] {
    const known = this.#known[pair.flow].get(pair.old) ?? new Map<ts.Type, readonly string[]>()
    this.#known[pair.flow].set(pair.old, known)
    // A type may contain itself, and a generic one may do so with ever new arguments.
    const declared = pair.old.getSymbol() ?? pair.old
    if (!known.has(pair.now) && !this.#entered.has(declared)) {
      this.#entered.add(declared)
      known.set(pair.now, [...this.#memberBreaks(pair), ...this.#callBreaks(pair)])
      this.#entered.delete(declared)
    }
    return known.get(pair.now) ?? []
  }

  /**
   * Arrays, promises and the like are the same on both sides, so only what they hold can differ.
   */
  #foreignBreaks(pair: Pair): readonly string[] {
    const checker = this.#checker
    const [given, wanted] = ends(pair)
    const isList = checker.isArrayType(given) || checker.isTupleType(given)
    const isAlike = checker.isTupleType(wanted)
      ? checker.isTupleType(given)
      : given.getSymbol() === wanted.getSymbol() ||
        (isList && wanted.getSymbol()?.name === 'ReadonlyArray')
    if (!isAlike && checker.isTypeAssignableTo(given, wanted)) return []
    if (!isAlike) return this.#isOurs(given) ? this.#shapeBreaks(pair) : [this.#changed(pair)]
    const [givens = [], wanteds = []] = [given, wanted].map(type =>
      checker.getTypeArguments(type as ts.TypeReference)
    )
    if (checker.isTupleType(wanted) && givens.length !== wanteds.length)
      return [this.#changed(pair)]
    // A type may contain itself through an array alone, as that of JSON does.
    if (this.#entered.has(pair.old)) return []
    this.#entered.add(pair.old)
    const found = givens.flatMap((held, at) =>
      this.breaks(withEnds(pair, held, wanteds[at] ?? wanteds[0] ?? held))
    )
    this.#entered.delete(pair.old)
    return found
  }

  #memberBreaks(pair: Pair): readonly string[] {
    const [olds, nows] = [this.#membersOf(pair.old), this.#membersOf(pair.now)]
    const demanded = [...nows].filter(
      ([name, member]) => pair.flow === 'in' && !olds.has(name) && !isOptional(member)
    )
    const [oldIndex, nowIndex] = [pair.old.getStringIndexType(), pair.now.getStringIndexType()]
    return [
      ...demanded.map(([name]) => `${pair.path}.${name} is required now`),
      ...(oldIndex === undefined || nowIndex === undefined
        ? []
        : this.breaks({ ...pair, old: oldIndex, now: nowIndex })),
      ...[...olds].flatMap(([name, member]) => {
        const [today, path] = [nows.get(name), `${pair.path}.${name}`]
        if (today === undefined)
          return pair.flow === 'in' && !this.#isOurs(pair.old) ? [] : [`${path} is gone`]
        return this.breaks({
          old: this.#checker.getTypeOfSymbol(member),
          now: this.#checker.getTypeOfSymbol(today),
          flow: pair.flow,
          path
        })
      })
    ]
  }

  /** Each way of calling that is wanted must be served by one that is given. */
  #callBreaks(pair: Pair): readonly string[] {
    const [given, wanted] = ends(pair)
    return [ts.SignatureKind.Call, ts.SignatureKind.Construct].flatMap(kind =>
      this.#checker.getSignaturesOfType(wanted, kind).flatMap(call => {
        const attempts = this.#checker
          .getSignaturesOfType(given, kind)
          .map(served => this.#signatureBreaks(pair, served, call))
        return shortest(attempts) ?? [`${pair.path} cannot be called any more`]
      })
    )
  }

  #signatureBreaks(pair: Pair, served: ts.Signature, call: ts.Signature): readonly string[] {
    const [old, now] = pair.flow === 'out' ? [call, served] : [served, call]
    const isNeeded = ({ valueDeclaration: node }: ts.Symbol): boolean =>
      node !== undefined &&
      ts.isParameter(node) &&
      node.dotDotDotToken === undefined &&
      !this.#checker.isOptionalParameter(node)
    const last = now.parameters.at(-1)?.valueDeclaration
    const takesRest =
      last !== undefined && ts.isParameter(last) && last.dotDotDotToken !== undefined
    const parameters = old.parameters.flatMap(({ name }, at) => {
      const [flow, path] = [pair.flow === 'out' ? 'in' : 'out', `${pair.path}(${name})`] as const
      if (at >= now.parameters.length && !takesRest) return [`${path} is gone`]
      return this.breaks({
        old: old.getTypeParameterAtPosition(at),
        now: now.getTypeParameterAtPosition(at),
        flow,
        path
      })
    })
    const added =
      pair.flow === 'out'
        ? now.parameters.filter(isNeeded).slice(old.parameters.filter(isNeeded).length)
        : []
    return [
      ...parameters,
      ...added.map(({ name }) => `${pair.path}(${name}) is required now`),
      ...this.breaks({
        old: old.getReturnType(),
        now: now.getReturnType(),
        flow: pair.flow,
        path: `${pair.path}()`
      })
    ]
  }

  /**
   * The public members by name. The name of a symbol ends in a number that differs between the
   * copies.
   */
  #membersOf(type: ts.Type): ReadonlyMap<string, ts.Symbol> {
    const members = this.#checker
      .getPropertiesOfType(type)
      .filter(({ name }) => !name.startsWith('#') && name !== 'prototype')
    return new Map(members.map(member => [member.name.replace(/^__@(\w+)@\d+$/, '[$1]'), member]))
  }

  #isOurs(type: ts.Type): boolean {
    // `Pick` and its kin are declared by the language, but their members are ours.
    const isMapped = ((type as ts.ObjectType).objectFlags & ts.ObjectFlags.Mapped) !== 0
    return type.isIntersection() || isMapped || isDeclaredByUs(type.getSymbol())
  }

  #nameOf(type: ts.Type): ts.Symbol | undefined {
    const symbol = type.aliasSymbol ?? type.getSymbol()
    return isDeclaredByUs(symbol) && symbol.flags & namedKinds ? symbol : undefined
  }

  #changed({ old, now, path }: Pair): string {
    return `${path} was ${this.#checker.typeToString(old)}, and is ${this.#checker.typeToString(now)}`
  }

  /**
   * What tells a member of a union from the others: its name, or else its fields with those values
   * that are literals.
   */
  #label(type: ts.Type): string | ts.Type {
    if (!isObject(type)) return type
    const name = this.#nameOf(type)?.name
    if (name !== undefined) return name
    const plain = this.#unbranded(type)
    if (!this.#isOurs(plain)) return plain.getSymbol()?.name ?? plain
    const fields = [...this.#membersOf(type)].map(([field, member]) => {
      const held = this.#checker.getTypeOfSymbol(member)
      return held.flags & ts.TypeFlags.Unit
        ? `${field}: ${this.#checker.typeToString(held)}`
        : field
    })
    return fields.toSorted().join()
  }
}

/**
 * A sentence for each change that breaks a program. Both copies must be in folders that are called
 * `dynamesh`.
 */
export function brokenSignatures(
  checker: ts.TypeChecker,
  exports: readonly ExportPair[]
): readonly string[] {
  const exported = new Set(exports.map(({ old }) => old))
  const walk = (
    comparison: Comparison,
    pairs: readonly ExportPair[],
    typeOf: (symbol: ts.Symbol) => ts.Type
  ): readonly string[] =>
    pairs.flatMap(({ old, now }) =>
      comparison.breaks({ old: typeOf(old), now: typeOf(now), flow: 'out', path: old.name })
    )
  const values = exports.filter(({ old }) => old.flags & ts.SymbolFlags.Value)
  // The first walk only finds out which types a program gets from the library, so it enters none
  // that a program hands in.
  const scout = new Comparison(checker, exported, () => false)
  walk(scout, values, checker.getTypeOfSymbol)
  const comparison = new Comparison(
    checker,
    exported,
    type => !scout.met.out.has(type) || writtenByPrograms.has(type.name)
  )
  const found = walk(comparison, values, checker.getTypeOfSymbol)
  // No value leads to some types, such as the details of events.
  const others = exports.filter(
    ({ old }) => old.flags & ts.SymbolFlags.Interface && !comparison.met.in.has(old)
  )
  return [
    ...new Set([...found, ...walk(comparison, others, checker.getDeclaredTypeOfSymbol)])
  ].toSorted()
}
