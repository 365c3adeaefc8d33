/** The permissions in which an app declares what a user may do. */

/**
 * What a user may do in a collection and its scopes. `'read'`: see all entries. `'own'`: also add
 * entries, and change and delete those. `'write'`: also change and delete those of others.
 */
export type Access = 'read' | 'own' | 'write'

/** Only the limits of a model can allow `'edit'` without `'delete'`, or the other way round. */
export type Verb = 'read' | 'add' | 'edit' | 'delete'
