/** What the benchmark uses of PouchDB, which is not installed with the project. */
declare module 'virtual:pouchdb' {
  export class PouchDB<Value> {
    static defaults(options: { readonly prefix: string }): typeof PouchDB
    constructor(name: string)
    allDocs(options: object): Promise<{ rows: Row<Value>[]; update_seq: number }>
    bulkDocs(documents: readonly (Value & { readonly _id: string })[]): Promise<unknown>
    get(id: string): Promise<Value>
    changes(options: object): { on(event: 'change', listener: (row: Row<Value>) => void): void }
    sync(url: string, options: object): unknown
    close(): Promise<void>
  }

  export interface Row<Value> {
    readonly id: string
    readonly doc: Value
  }
}
