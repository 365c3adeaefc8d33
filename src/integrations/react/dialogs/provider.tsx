/**
 * The React context of `dynamesh/groups/dialogs`. An app passes its groups, its texts and its error
 * handler once, to `DialogsProvider`, and each dialog reads them by `useDialogs`.
 */
/** @jsxImportSource react */
import { createContext, use, type ComponentType, type ReactNode } from 'react'
import { StoreError } from '../../../dynamo/core/errors.ts'
import type { Group, GroupsWithPeople } from '../../../groups/api/groups.ts'
import type { Peer } from '../../../store/api/peer.ts'
import { englishWords, type DialogWords } from './words.ts'

/** The props of `DialogsProvider`. */
export interface DialogsOptions {
  /** The result of `openGroups` with the option `people`. */
  readonly groups: GroupsWithPeople
  /** The address to which every link leads. That page shows `LinkOpener`. */
  readonly page: string
  /**
   * Called with the error when something that the user has started fails. Show the error's message
   * where it is visible even while a dialog is open.
   */
  readonly onError: (error: unknown) => void
  /** The texts that replace those of `englishWords('group', 'groups')`. */
  readonly words?: Partial<DialogWords> | undefined
  /**
   * The icons that the dialogs show. They are decorative, so hide them from screen readers.
   * @default only `×` for `close`
   */
  readonly icons?: Partial<Record<'close' | 'link' | 'alert', ReactNode>> | undefined
  /** A picture before each name in `MembersDialog`. */
  readonly Avatar?: ComponentType<{ name: string }> | undefined
}

export interface GroupProps {
  readonly group: Group
  readonly peer: Peer | undefined
}

export interface Closable {
  readonly onClose: () => void
}

type Dialogs = DialogsOptions & {
  readonly words: DialogWords
  readonly icons: NonNullable<DialogsOptions['icons']>
}

const DialogsContext = createContext<Dialogs | undefined>(undefined)

/**
 * Gives the dialogs their groups, texts and error handler. Every other component of
 * `dynamesh/groups/dialogs` must be inside this one.
 *
 * @example const app = <DialogsProvider groups={groups} page={location.origin} onError={alert}><main /></DialogsProvider>
 */
export function DialogsProvider(
  props: DialogsOptions & { readonly children?: ReactNode }
): ReactNode {
  const { children, ...options } = props
  const words = { ...englishWords('group', 'groups'), ...options.words }
  const icons = { close: '×', ...options.icons }
  return <DialogsContext value={{ ...options, words, icons }}>{children}</DialogsContext>
}

export function useDialogs(): Dialogs {
  const dialogs = use(DialogsContext)
  if (dialogs === undefined)
    throw new StoreError(
      'ERR_USAGE',
      'Put the components of dynamesh/groups/dialogs inside a DialogsProvider.'
    )
  return dialogs
}
