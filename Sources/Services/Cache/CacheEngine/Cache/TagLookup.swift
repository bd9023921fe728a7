/// Tells the table when tags were invalidated.
///
/// The table stores only tag ids. An entry is void once one of its tags has been invalidated at a time later than the
/// entry's version. An entry without tags needs no lookup.
package protocol TagLookup: ~Copyable {
    /// The hybrid time (`Version.time`) below which entries with this tag are void, or 0 if it was never invalidated.
    borrowing func invalidBefore(_ tag: UInt64) -> UInt64
}
