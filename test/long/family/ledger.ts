/**
 * Says who must have each entry and photo, and who must not. It knows only what pages were told and
 * have shown. An edit is owed to all members for as long as a member's device or the mailbox holds it.
 */
import type { Role } from '../../../src/groups/api/people.ts'
import { noteId, noteProblems, type WrittenNote } from './notes.ts'
import type { Acknowledged, HistoryView, Unsent, View } from './page.ts'
import { People } from './people.ts'
import { personOf, type DeviceName } from './story.ts'

type Holder = DeviceName | 'mailbox'

interface Written extends Acknowledged {
  readonly author: DeviceName
  /** The device that uploads the edit: its author's, or that of the owner who has accepted it. */
  sender: DeviceName
  readonly holders: Set<Holder>
  /** The devices that were out when the edit was made, and have not come back. */
  readonly hiddenFrom: Set<DeviceName>
  /**
   * Why the edit must not be in the group: its author could not write. It is `'waiting'` as long as
   * it would come along if she came back by the group's link.
   */
  exclusion: 'waiting' | 'set aside' | undefined
  isDiscarded: boolean
  /** False once the author's storage has gone. An edit that an owner accepts comes without the author's record. */
  isRecordOwed: boolean
  /** The people who have accepted the edit, and sign its record as owners. */
  readonly acceptors: Set<string>
  /** Who has the bytes of a photo. */
  readonly photoHolders: Set<Holder>
  /** The fate of a photo's first upload. No page says when it has uploaded a lost photo again. */
  upload: 'pending' | 'stored' | 'lost'
}

export class Ledger {
  readonly people = new People()
  readonly notes: WrittenNote[] = []
  readonly #edits: Written[] = []
  readonly #subscribed = new Set<DeviceName>()
  readonly #fullDevices = new Set<DeviceName>()
  readonly #withSetAside = new Set<DeviceName>()
  readonly #removedDevices = new Set<DeviceName>()

  /** True while the device's group may have `hasUnsentEdits` for edits that it will never send. */
  hasSetAside(device: DeviceName): boolean {
    return this.#withSetAside.has(device)
  }

  isSubscribed(device: DeviceName): boolean {
    return this.#subscribed.has(device)
  }

  subscribed(device: DeviceName): void {
    this.#subscribed.add(device)
  }

  filled(device: DeviceName): void {
    this.#fullDevices.add(device)
  }

  acknowledged(author: DeviceName, edit: Acknowledged): void {
    const role = this.people.roleOn(author)
    const holders = role === 'viewer' ? [] : [author]
    this.#edits.push({
      ...edit,
      author,
      sender: author,
      holders: new Set(holders),
      hiddenFrom: new Set(this.people.outsiders()),
      exclusion: role === undefined ? 'waiting' : role === 'viewer' ? 'set aside' : undefined,
      isDiscarded: false,
      isRecordOwed: edit.hasRecord && role !== 'viewer',
      acceptors: new Set(),
      photoHolders: new Set(holders),
      upload: 'pending'
    })
  }

  /** A viewer holds nothing for the others, since she cannot upload. */
  shown(device: DeviceName, { entryIds, isReadOnly }: View): void {
    if (isReadOnly) return
    for (const { kind, id, holders } of this.#edits)
      if (kind !== 'delete' && entryIds.includes(id)) holders.add(device)
  }

  /** The device has said that the mailbox has all its edits and photos. */
  sent(device: DeviceName): void {
    for (const edit of this.#edits) {
      const { sender, holders, photoHolders } = edit
      if (sender !== device || !holders.has(device)) continue
      holders.add('mailbox')
      if (photoHolders.has(device)) photoHolders.add('mailbox')
      if (edit.upload === 'pending') edit.upload = 'stored'
    }
  }

  /**
   * The device has opened the group's link, or a device link. It gets all that it has missed. A
   * device that was locked out brings its edits along, and that of a removed person does not.
   */
  joined(device: DeviceName, role: Role = 'member'): void {
    if (this.#removedDevices.delete(device)) this.#setAside(device)
    this.people.admitted(device, role)
    for (const edit of this.#edits) {
      edit.hiddenFrom.delete(device)
      if (edit.author === device && edit.exclusion === 'waiting') edit.exclusion = undefined
    }
  }

  /** A removed person who takes an invitation brings no edit along. */
  joinedAsGuest(device: DeviceName, role: Role): void {
    if (this.people.outsiders().includes(device)) this.#setAside(device)
    this.joined(device, role)
  }

  roleChanged(person: string, role: Role): void {
    this.people.changed(person, role)
    if (role !== 'viewer') return
    for (const device of this.people.devicesOf(person)) {
      this.#setAside(device)
      this.#subscribed.delete(device)
    }
  }

  removed(person: string): void {
    this.people.changed(person, 'removed')
    for (const device of this.people.devicesOf(person)) {
      this.#subscribed.delete(device)
      this.#removedDevices.add(device)
    }
  }

  lockedOut(device: DeviceName): void {
    this.people.lockedOut(device)
    this.#subscribed.delete(device)
  }

  /** The owner's device has made these edits of `author` its own, with their photos. */
  accepted(author: DeviceName, owner: DeviceName, edits: readonly Unsent[]): void {
    for (const edit of this.#editsAmong(author, edits)) {
      edit.exclusion = undefined
      edit.sender = owner
      edit.acceptors.add(personOf(owner))
      edit.holders.add(owner)
      edit.photoHolders.add(owner)
    }
    this.#withSetAside.delete(author)
  }

  discarded(author: DeviceName, edits: readonly Unsent[]): void {
    for (const edit of this.#editsAmong(author, edits)) edit.isDiscarded = true
    this.#withSetAside.delete(author)
  }

  /** Without `force`, a device forgets a group only after it has sent its edits. */
  left(device: DeviceName): void {
    this.sent(device)
    this.people.changed(personOf(device), 'left')
    this.#subscribed.delete(device)
    this.#emptied(device)
  }

  /** The owner's device has fetched the old mailbox, and the new mailbox starts empty. */
  linkChanged(by: DeviceName): void {
    for (const { holders } of this.#edits) if (holders.delete('mailbox')) holders.add(by)
  }

  mailboxEmptied(): void {
    for (const { holders } of this.#edits) holders.delete('mailbox')
  }

  relayEmptied(): void {
    this.mailboxEmptied()
    for (const edit of this.#edits) {
      edit.photoHolders.delete('mailbox')
      edit.upload = 'lost'
    }
  }

  /** The photos stay owed if a device has said that the old relay is not needed for them. */
  oldRelaySwitchedOff(isChecked: boolean): void {
    if (!isChecked) for (const { photoHolders } of this.#edits) photoHolders.clear()
  }

  /** The entries whose photos each member must be able to see, once all devices have synced. */
  owedPhotos(): readonly string[] {
    // A full device may have evicted its copy of a photo that the relay has lost.
    return this.#photos()
      .filter(({ upload, sender }) => upload !== 'lost' || !this.#fullDevices.has(sender))
      .map(({ id }) => id)
  }

  /** The entries whose photos a member must be able to see while no other device helps. */
  photosAtRelay(): readonly string[] {
    return this.#photos()
      .filter(({ upload }) => upload === 'stored')
      .map(({ id }) => id)
  }

  /** What is wrong with a device's view, once all devices have synced. */
  problemsOf(device: DeviceName, view: View): readonly string[] {
    const role = this.people.roleOn(device)
    const problems =
      role === undefined
        ? this.#outsiderProblems(device, view)
        : [
            ...this.#entryProblems(view),
            ...noteProblems(this.notes, view),
            ...this.people.listProblems(view),
            ...(view.isReadOnly === (role === 'viewer') ? [] : [`has not the link of a ${role}`])
          ]
    return problems.map(problem => `${device} ${problem}`)
  }

  /**
   * What is wrong with a device's list of unsent edits. Until all devices have synced, only the edits
   * that it made without the right to write are known to be missing in the group.
   */
  unsentProblems(device: DeviceName, listed: readonly Unsent[], haveAllSynced: boolean): string[] {
    const unsent = this.#editsAmong(device, listed)
    const silentlyLost = this.#edits.filter(
      edit =>
        edit.author === device &&
        (haveAllSynced ? !this.#isHeld(edit.holders) : edit.exclusion !== undefined) &&
        !(unsent.includes(edit) || edit.isDiscarded || this.#isDeleted(edit.id))
    )
    const ownIds = new Set(unsent.map(({ id }): string | undefined => id))
    if (this.notes.length > 0) ownIds.add(noteId)
    // A tab may close before it has reported what was typed last.
    const strangers = listed.filter(({ id }) => !ownIds.has(id) && id?.startsWith('typed') !== true)
    return [
      ...silentlyLost.map(({ id }) => `does not list ${id}, which the group lacks`),
      ...strangers.map(({ id }) => `lists ${id}, which it never edited`)
    ].map(problem => `${device} ${problem}`)
  }

  /**
   * What is wrong with a member's view of the history, once all devices have synced. A record is owed
   * while its author's device has it for the group.
   */
  historyProblems({ lines, confirmedIds, unconfirmedIds }: HistoryView): readonly string[] {
    const isLineOf = (edit: Written, line: HistoryView['lines'][number]) =>
      edit.id === line.id &&
      line.isDelete === (edit.kind === 'delete') &&
      (line.isAccepted
        ? edit.acceptors.has(line.name ?? '')
        : edit.hasRecord && line.name === personOf(edit.author))
    const recorded = this.#edits.filter(
      ({ hasRecord, acceptors }) => hasRecord || acceptors.size > 0
    )
    const owed = recorded.filter(
      ({ author, isRecordOwed, exclusion }) =>
        isRecordOwed && !exclusion && this.people.mayWrite(author)
    )
    return [
      ...lines
        .filter(line => !recorded.some(edit => isLineOf(edit, line)))
        .map(({ id, name }) => `shows a line of ${name} for ${id}, who never signed it`),
      ...owed
        .filter(edit => !lines.some(line => isLineOf(edit, line)))
        .map(({ id, kind, author }) => `has no line for the ${kind} of ${id} by ${author}`),
      ...confirmedIds
        .filter(id => !recorded.some(edit => edit.id === id))
        .map(id => `confirms ${id}, which has no record`),
      ...unconfirmedIds
        .filter(id => owed.some(edit => edit.id === id && edit.kind !== 'delete'))
        .map(id => `does not confirm ${id}`),
      ...(unconfirmedIds.includes('recipe forged') ? [] : ['does not doubt the forged entry'])
    ]
  }

  /** Call it after `accepted`, which leaves none of the author's edits excluded. */
  previewProblems(author: DeviceName): readonly string[] {
    return this.#edits
      .filter(edit => edit.author === author && edit.exclusion && !edit.isDiscarded)
      .filter(({ id }) => !this.#isDeleted(id))
      .map(({ id }) => `the owner's preview lacks ${id} of ${author}`)
  }

  #entryProblems({ entryIds }: View): readonly string[] {
    return this.#edits.flatMap(({ kind, id, author, holders, exclusion }) => {
      const [isShown, isOwed] = [entryIds.includes(id), this.#isHeld(holders)]
      if (kind === 'delete') return isShown && isOwed ? [`has ${id}, which ${author} deleted`] : []
      if (exclusion) return isShown ? [`has ${id}, which ${author} had no right to write`] : []
      return isOwed && !isShown && !this.#isDeleted(id) ? [`lacks ${id} of ${author}`] : []
    })
  }

  #outsiderProblems(device: DeviceName, view: View): readonly string[] {
    const leaked = this.#edits.filter(
      ({ kind, id, author, hiddenFrom }) =>
        kind !== 'delete' &&
        hiddenFrom.has(device) &&
        author !== device &&
        view.entryIds.includes(id)
    )
    const hasUnsent = this.#edits.some(
      ({ id, author, exclusion, isDiscarded }) =>
        author === device && exclusion && !isDiscarded && !this.#isDeleted(id)
    )
    return [
      ...leaked.map(({ id }) => `has ${id}, which was written after it was out`),
      ...(view.isRemoved ? [] : ['is not told that it is out']),
      ...(hasUnsent && !view.hasUnsentEdits ? ['is not told of its unsent edits'] : [])
    ]
  }

  /** The device begins with an empty storage, and keeps its unsent edits only as a list. */
  #setAside(device: DeviceName): void {
    this.#withSetAside.add(device)
    this.#emptied(device)
    for (const edit of this.#edits)
      if (edit.author === device && edit.exclusion === 'waiting') edit.exclusion = 'set aside'
  }

  #emptied(device: DeviceName): void {
    for (const edit of this.#edits) {
      edit.holders.delete(device)
      edit.photoHolders.delete(device)
      if (edit.author === device) edit.isRecordOwed = false
    }
  }

  #editsAmong(author: DeviceName, listed: readonly Unsent[]): readonly Written[] {
    return this.#edits.filter(
      edit =>
        (edit.author === author || edit.sender === author) &&
        listed.some(({ id, isDelete }) => id === edit.id && isDelete === (edit.kind === 'delete'))
    )
  }

  #isDeleted(id: string): boolean {
    return this.#edits.some(edit => edit.kind === 'delete' && edit.id === id)
  }

  #photos(): readonly Written[] {
    return this.#edits.filter(each => each.kind === 'photo' && this.#isHeld(each.photoHolders))
  }

  #isHeld(holders: ReadonlySet<Holder>): boolean {
    return [...holders].some(holder => holder === 'mailbox' || this.people.mayWrite(holder))
  }
}
