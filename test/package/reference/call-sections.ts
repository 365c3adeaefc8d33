/** A section for each function and method: how it is called, what it does, and its example. */
import ts from 'typescript'
import {
  allMembersOf,
  declarationsOf,
  exportsOf,
  meaningOf,
  type Module,
  nameOf,
  ownMembersOf,
  requiredTagOf,
  tagOf
} from './declarations.ts'
import { code, fenced, paragraphs, typeOnOneLine } from './markdown.ts'

type Call = ts.FunctionDeclaration | ts.MethodSignature

/** The methods of a type, as they are called on a variable named `receiver`. */
export function methodSections(type: string, receiver: string, which: 'own' | 'all'): string {
  const methods = (which === 'own' ? ownMembersOf(type) : allMembersOf(type)).filter(
    ts.isMethodSignature
  )
  // These overloads only keep a peer assignable to `EventTarget`.
  const described = methods.filter(method => !method.getText().includes('Parameters<EventTarget'))
  return sections(described, name =>
    name.startsWith('[') ? receiver + name : `${receiver}.${name}`
  )
}

/**
 * The functions that these modules export, without the data types. A name that several modules
 * export is described by the first.
 */
export function functionSections(...modules: readonly Module[]): string {
  // The data types of the main entry have a page of their own.
  return sections(
    functionsOf(modules).filter(call => !(modules.includes('entry/nodejs') && makesDataType(call)))
  )
}

/** The functions that a module adds to those of `base`, which it exports too. */
export function ownFunctionSections(module: Module, base: Module): string {
  return sections(functionsOf([module]).filter(call => !exportsOf(base).has(nameOf(call))))
}

export function dataTypeSections(): string {
  return sections(functionsOf(['entry/nodejs']).filter(makesDataType))
}

const makesDataType = (call: Call): boolean => call.type?.getText().startsWith('DataType<') === true

function functionsOf(modules: readonly Module[]): readonly Call[] {
  const exports = modules.flatMap(module => [...exportsOf(module)])
  return exports
    .filter(([name], index) => exports.findIndex(([other]) => other === name) === index)
    .flatMap(([, symbol]) => declarationsOf(symbol).filter(ts.isFunctionDeclaration))
    .filter((call, at, all) => call.body === undefined || all[at - 1]?.name?.text !== nameOf(call))
}

function sections(calls: readonly Call[], called = (name: string): string => name): string {
  return paragraphs(
    [...new Set(calls.map(nameOf))].flatMap(name => {
      const overloads = calls.filter(call => nameOf(call) === name)
      return [`### ${code(called(name))}`, ...overloads.map(call => described(called(name), call))]
    })
  )
}

function described(name: string, call: Call): string {
  const throws = tagOf(call, 'throws')?.replace(/^StoreError /, '')
  return paragraphs([
    code(
      `${name}(${parametersOf(call).join(', ')}): ${typeOnOneLine(call.type?.getText() ?? 'void')}`
    ),
    meaningOf(call),
    throws === undefined ? '' : `It fails with ${throws}.`,
    fenced('tsx', requiredTagOf(call, 'example'))
  ])
}

function parametersOf({ parameters }: Call): readonly string[] {
  // `this` and a name with an underscore are there for the compiler alone.
  return parameters
    .filter(({ name }) => !/^(_|this$)/.test(name.getText()))
    .map(({ name, questionToken, initializer }) => {
      const isOptional = questionToken !== undefined || initializer !== undefined
      return `${ts.isIdentifier(name) ? name.text : 'options'}${isOptional ? '?' : ''}`
    })
}
