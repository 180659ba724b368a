//! Tests the mesh's guarantees on real processes under real faults. Each module covers one guarantee.

mod mesh {
    mod churn;
    mod means;
    mod partitions;
    mod promises;
    mod restarts;
    mod scale;
    mod weather;
    mod words;
}
