/// Keeps a large member that is usually nil on the heap, so that its struct stays cheap to copy.
@propertyWrapper
package enum Boxed<Value: Hashable & Sendable>: Hashable, Sendable {
    case empty
    indirect case full(Value)

    package init(wrappedValue: Value?) { self = wrappedValue.map(Self.full) ?? .empty }

    package var wrappedValue: Value? {
        get { if case .full(let value) = self { value } else { nil } }
        set { self = Boxed(wrappedValue: newValue) }
    }

    /// Whether there is a value. Unlike a comparison with nil, this does not copy it.
    package var projectedValue: Bool { if case .full = self { true } else { false } }
}
