// Names of flags and feature gates; nothing but Go's own library.
module kubewright-lab/names

go 1.27
