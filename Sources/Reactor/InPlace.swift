/// Reads a large value in place. A method that is called on a class's property may get a copy, and then retains and
/// releases every reference in it; `inout` rules that out.
@inlinable
package func inPlace<Value, Answer>(_ value: inout Value, _ question: (borrowing Value) -> Answer) -> Answer {
    question(value)
}
