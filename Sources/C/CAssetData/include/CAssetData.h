// SwiftPM wants a header in every C target. The declarations are in CAssets.h.
